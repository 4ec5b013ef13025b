import { setTimeout } from 'node:timers/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { parseExposition } from '../../support/monitoring/exposition.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const PERIOD_MS = 2_000;

/** Longer than the three periods after which a silent node is down. */
const WATCHED_MS = 4 * PERIOD_MS;

/** The worker's, and the manager's own. */
const AGENTS = 2;

interface NodeView {
  readonly Description: { readonly Hostname: string };
  readonly Status: { readonly State: string };
}

describe('a worker at the leader', () => {
  const lab = useLab();
  let manager: Swarmd;
  let worker: Swarmd;
  let addr: string;
  let metricsAddr: string;

  async function nodeNamed(name: string): Promise<NodeView | undefined> {
    const nodes = await manager.engine.json<readonly NodeView[]>('GET', '/nodes');
    return nodes.find((node) => node.Description.Hostname === name);
  }

  const untilState = (state: string, name = 'worker'): Promise<unknown> =>
    waitFor(`${name} to be ${state}`, async () => (await nodeNamed(name))?.Status.State === state);

  /** The manager's calls that carry heartbeats. */
  async function beatCalls(): Promise<{ readonly open: number; readonly ended: number }> {
    const families = parseExposition(await (await fetch(`http://${metricsAddr}/metrics`)).text());
    const sum = (name: string): number =>
      (families.get(name)?.samples ?? [])
        .filter(({ labels }) => labels['grpc_method'] === 'Beat')
        .reduce((total, { value }) => total + value, 0);
    const ended = sum('grpc_server_handled_total');
    return { open: sum('grpc_server_started_total') - ended, ended };
  }

  async function join(name: string): Promise<Swarmd> {
    const { JoinTokens } = await manager.engine.json<{ JoinTokens: { Worker: string } }>('GET', '/swarm');
    const joined = lab.swarmd(name, {
      engineApi: false,
      args: ['--join-addr', addr, '--join-token', JoinTokens.Worker, '--listen-remote-api', '127.0.0.1:0'],
    });
    await joined.start();
    await untilState('ready', name);
    return joined;
  }

  beforeAll(async () => {
    metricsAddr = `127.0.0.1:${await freePort()}`;
    manager = lab.swarmd('manager', { args: ['--listen-metrics', metricsAddr] });
    await manager.start();
    addr = `127.0.0.1:${await freePort()}`;
    const Spec = { Dispatcher: { HeartbeatPeriod: PERIOD_MS * 1e6 } };
    await manager.engine.json('POST', '/swarm/init', { body: { ListenAddr: addr, AdvertiseAddr: addr, Spec } });
    worker = await join('worker');
  });

  it('stays ready by heartbeats on one call', async () => {
    await waitFor('its heartbeats to arrive', async () => (await beatCalls()).open === AGENTS);
    const before = await beatCalls();
    await setTimeout(WATCHED_MS);
    expect((await nodeNamed('worker'))?.Status.State).toBe('ready');
    expect(await beatCalls()).toEqual(before);
  });

  it('is down while its process stands still, although its connection stays open', async () => {
    const before = await beatCalls();
    process.kill(worker.program.pid, 'SIGSTOP');
    try {
      await untilState('down');
    } finally {
      process.kill(worker.program.pid, 'SIGCONT');
    }
    await untilState('ready');
    await waitFor('a new call to replace its old one', async () => {
      const { open, ended } = await beatCalls();
      return open === AGENTS && ended > before.ended;
    });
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
