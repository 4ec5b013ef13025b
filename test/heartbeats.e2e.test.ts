import { setTimeout } from 'node:timers/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { parseExposition } from './support/exposition.js';
import { freePort } from './support/free-port.js';
import { useLab } from './support/lab.js';
import type { Swarmd } from './support/swarmd.js';
import { waitFor } from './support/wait.js';

const PERIOD_MS = 2_000;

/** Longer than the three periods after which a silent node is down. */
const WATCHED_MS = 4 * PERIOD_MS;

interface NodeView {
  readonly Description: { readonly Hostname: string };
  readonly Status: { readonly State: string };
}

describe('a worker at the leader', () => {
  const lab = useLab();
  let manager: Swarmd;
  let worker: Swarmd;
  let metricsAddr: string;

  async function workerNode(): Promise<NodeView | undefined> {
    const nodes = await manager.engine.json<readonly NodeView[]>('GET', '/nodes');
    return nodes.find((node) => node.Description.Hostname === 'worker');
  }

  const untilState = (state: string): Promise<unknown> =>
    waitFor(`the worker to be ${state}`, async () => (await workerNode())?.Status.State === state);

  /** The manager's calls that count pings. */
  async function pingCalls(): Promise<{ readonly open: number; readonly ended: number }> {
    const families = parseExposition(await (await fetch(`http://${metricsAddr}/metrics`)).text());
    const sum = (name: string): number =>
      (families.get(name)?.samples ?? [])
        .filter(({ labels }) => labels['grpc_method'] === 'CountPings')
        .reduce((total, { value }) => total + value, 0);
    const ended = sum('grpc_server_handled_total');
    return { open: sum('grpc_server_started_total') - ended, ended };
  }

  beforeAll(async () => {
    metricsAddr = `127.0.0.1:${await freePort()}`;
    manager = lab.swarmd('manager', { args: ['--listen-metrics', metricsAddr] });
    await manager.start();
    const addr = `127.0.0.1:${await freePort()}`;
    const Spec = { Dispatcher: { HeartbeatPeriod: PERIOD_MS * 1e6 } };
    await manager.engine.json('POST', '/swarm/init', { body: { ListenAddr: addr, AdvertiseAddr: addr, Spec } });
    const { JoinTokens } = await manager.engine.json<{ JoinTokens: { Worker: string } }>('GET', '/swarm');
    worker = lab.swarmd('worker', {
      engineApi: false,
      args: ['--join-addr', addr, '--join-token', JoinTokens.Worker, '--listen-remote-api', '127.0.0.1:0'],
    });
    await worker.start();
    await untilState('ready');
  });

  it('stays ready by pings alone', async () => {
    await waitFor('its pings to count', async () => (await pingCalls()).open === 1);
    const before = await pingCalls();
    await setTimeout(WATCHED_MS);
    expect((await workerNode())?.Status.State).toBe('ready');
    expect(await pingCalls()).toEqual(before);
  });

  it('is down while its process stands still, although its connection stays open', async () => {
    process.kill(worker.program.pid, 'SIGSTOP');
    try {
      await untilState('down');
      expect((await pingCalls()).open).toBe(0);
    } finally {
      process.kill(worker.program.pid, 'SIGCONT');
    }
    await untilState('ready');
    await waitFor('its pings to count again', async () => (await pingCalls()).open === 1);
  });

  it('notices a manager that stands still', async () => {
    process.kill(manager.program.pid, 'SIGSTOP');
    try {
      await waitFor('the worker to end its session', () => worker.program.output.includes('no answer within 5000 ms'));
    } finally {
      process.kill(manager.program.pid, 'SIGCONT');
    }
    await untilState('ready');
  });
});
