import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { beforeAll, describe, expect, test } from 'vitest';

import { parseExposition, type Family } from '../../support/monitoring/exposition.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { Program } from '../../support/lab/program.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));
const run = promisify(execFile);

const lab = useLab();

let manager: Swarmd;
let worker: Swarmd;
const addrs = { manager: '', managerMetrics: '', managerDebug: '', workerMetrics: '' };

beforeAll(async () => {
  for (const name of Object.keys(addrs) as (keyof typeof addrs)[]) addrs[name] = `127.0.0.1:${await freePort()}`;
  manager = lab.swarmd('observed', {
    engineApi: false,
    args: flags({
      '--listen-remote-api': addrs.manager,
      '--advertise-remote-api': addrs.manager,
      '--listen-metrics': addrs.managerMetrics,
      '--listen-debug': addrs.managerDebug,
    }),
  });
  await manager.start();
  const token = JSON.parse((await swarmctl('cluster', 'inspect', 'default', '--json')).stdout) as {
    rootCa: { joinTokens: { worker: string } };
  };
  worker = lab.swarmd('observedworker', {
    engineApi: false,
    args: flags({
      '--join-addr': addrs.manager,
      '--join-token': token.rootCa.joinTokens.worker,
      '--listen-remote-api': '127.0.0.1:0',
      '--listen-metrics': addrs.workerMetrics,
    }),
  });
  await worker.start();
});

function flags(values: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(values).flat();
}

function swarmctl(...args: readonly string[]): Promise<{ readonly stdout: string; readonly stderr: string }> {
  return run(SWARMCTL, ['--socket', manager.controlSocket, ...args], { timeout: 60_000 });
}

async function scrape(addr: string): Promise<ReadonlyMap<string, Family>> {
  const answer = await fetch(`http://${addr}/metrics`);
  expect(answer.status).toBe(200);
  expect(answer.headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8');
  return parseExposition(await answer.text());
}

function value(families: ReadonlyMap<string, Family>, name: string, labels: Readonly<Record<string, string>> = {}) {
  const [base = name] = /^.*?(?=_bucket$|_sum$|_count$|$)/.exec(name) ?? [];
  const samples = (families.get(name) ?? families.get(base))?.samples.filter((sample) => sample.name === name);
  return samples?.find((sample) => Object.entries(labels).every(([key, text]) => sample.labels[key] === text))?.value;
}

describe('metrics', () => {
  test('of a manager describe the swarm, its log and its calls', async () => {
    await swarmctl(
      'service',
      'create',
      '--name',
      'sleeper',
      '--image',
      'none',
      '--replicas',
      '3',
      '--command',
      'sleep',
      '--args',
      '600',
    );
    const families = await waitFor('metrics of running tasks', async () => {
      const found = await scrape(addrs.managerMetrics);
      return value(found, 'swarm_manager_tasks_total', { state: 'running' }) === 3 ? found : undefined;
    });
    expect(value(families, 'swarm_manager_leader')).toBe(1);
    expect(value(families, 'swarm_manager_nodes', { state: 'ready' })).toBe(2);
    expect(value(families, 'swarm_manager_services_total')).toBe(1);
    expect(value(families, 'swarm_node_manager')).toBe(1);
    expect(value(families, 'swarm_node_info')).toBe(1);
    expect(value(families, 'swarm_raft_members_reachable')).toBe(1);
    expect(value(families, 'swarm_raft_term')).toBeGreaterThan(0);
    expect(value(families, 'swarm_dispatcher_sessions')).toBe(2);
    expect(value(families, 'swarm_store_objects', { table: 'task' })).toBe(3);
    for (const name of [
      'swarm_dispatcher_scheduling_delay_seconds_count',
      'swarm_dispatcher_assignment_lag_seconds_count',
      'swarm_raft_transaction_latency_seconds_count',
      'swarm_raft_sync_seconds_count',
      'swarm_store_write_tx_latency_seconds_count',
      'process_resident_memory_bytes',
      'process_cpu_seconds_total',
    ]) {
      expect(value(families, name), name).toBeGreaterThan(0);
    }
    const call = { grpc_method: 'CreateService', grpc_service: 'docker.swarmkit.v1.Control', grpc_type: 'unary' };
    expect(value(families, 'grpc_server_started_total', call)).toBe(1);
    expect(value(families, 'grpc_server_handled_total', { ...call, grpc_code: 'OK' })).toBe(1);
    expect(value(families, 'grpc_server_handling_seconds_count', call)).toBe(1);
    expect(families.get('swarm_build_info')?.samples[0]?.labels['version']).toMatch(/^\d+\.\d+/);
  });

  test('of a worker describe its agent', async () => {
    const families = await waitFor('metrics of a session', async () => {
      const found = await scrape(addrs.workerMetrics);
      return value(found, 'swarm_agent_session') === 1 ? found : undefined;
    });
    expect(value(families, 'swarm_node_manager')).toBe(0);
    expect(value(families, 'swarm_agent_tasks', { state: 'running' })).toBeGreaterThan(0);
    expect(families.has('swarm_manager_leader')).toBe(false);
  });

  test('are served only at /metrics, and an address in use is reported with its flag', async () => {
    expect((await fetch(`http://${addrs.managerMetrics}/`)).status).toBe(404);
    expect((await fetch(`http://${addrs.managerMetrics}/metrics`, { method: 'POST' })).status).toBe(405);
    const second = lab.swarmd('second', {
      engineApi: false,
      args: ['--listen-remote-api', '127.0.0.1:0', '--listen-metrics', addrs.managerMetrics],
    });
    await expect(second.start()).rejects.toThrow(/swarmd: --listen-metrics: address \S+ is already in use/);
    const third = lab.swarmd('third', { engineApi: false, args: ['--listen-remote-api', addrs.manager] });
    await expect(third.start()).rejects.toThrow(
      `swarmd: --listen-remote-api: listen tcp ${addrs.manager}: bind: address already in use: choose another address`,
    );
  });
});

describe('the debug pages', () => {
  test('show the process, the state and a profile', async () => {
    const page = async (path: string): Promise<Record<string, unknown>> => {
      const answer = await fetch(`http://${addrs.managerDebug}${path}`);
      expect(answer.status).toBe(200);
      return (await answer.json()) as Record<string, unknown>;
    };
    expect(await page('/debug/vars')).toMatchObject({ pid: expect.any(Number), memory: { rss: expect.any(Number) } });
    const state = await page('/debug/state');
    expect(state).toMatchObject({ node: { hasManager: true }, raft: { isLeading: true, role: 'leader' } });
    expect(JSON.stringify(state)).not.toContain('SWMTKN');
    expect(await page('/debug/pprof/profile?seconds=1')).toMatchObject({ nodes: expect.any(Array) });
  });
});

describe('a job', () => {
  test('is created and shown by swarmctl', async () => {
    const create = ['service', 'create', '--name', 'sums', '--image', 'none', '--mode', 'replicated-job'];
    await swarmctl(
      ...create,
      '--replicas',
      '4',
      '--max-concurrent',
      '2',
      '--command',
      'true',
      '--restart-condition',
      'none',
    );
    await waitFor('four completions', async () =>
      /sums +replicated-job .*4\/4 completed/.test((await swarmctl('service', 'ls')).stdout),
    );
    await swarmctl('service', 'rm', 'sums');
  });
});

describe('the flags of swarmd', () => {
  test('set the external CAs of a new cluster', async () => {
    const ca = lab.swarmd('external', {
      engineApi: false,
      args: flags({
        '--listen-remote-api': `127.0.0.1:${await freePort()}`,
        '--external-ca': 'protocol=cfssl,url=https://127.0.0.1:9/sign',
      }),
    });
    await ca.start();
    const { stdout } = await run(SWARMCTL, ['--socket', ca.controlSocket, 'cluster', 'inspect', '--json']);
    expect(JSON.parse(stdout)).toMatchObject({
      spec: { caConfig: { externalCas: [{ protocol: 'CFSSL', url: 'https://127.0.0.1:9/sign' }] } },
    });
    await ca.stop();
  });

  test.each([
    ['--unlock-key', 'SWMKEY-1-nonsense', 1, '--unlock-key: invalid key string'],
    ['--listen-metrics', 'here', 2, "option '--listen-metrics <host:port>'"],
    ['--external-ca', 'protocol=cfssl,url=https://ca,cacert=/none', 1, '--external-ca: cacert /none cannot be read'],
  ])('are named in the error if they are wrong: %s', async (flag, given, code, message) => {
    const wrong = lab.swarmd('wrong', {
      engineApi: false,
      args: flags({ '--listen-remote-api': '127.0.0.1:0', [flag]: given }),
    });
    await expect(wrong.start()).rejects.toThrow(message);
    expect(wrong.program.exitCode).toBe(code);
    expect(wrong.program.output).not.toContain('nonsense');
  });
});

describe('watching', () => {
  interface Change {
    readonly version: number;
    readonly action: string;
    readonly object: { readonly spec: { readonly annotations: { readonly name: string } } };
  }

  function watch(...args: readonly string[]): { readonly program: Program; readonly changes: () => readonly Change[] } {
    const program = lab.keep(
      new Program({
        name: 'watch',
        command: SWARMCTL,
        args: ['--socket', manager.controlSocket, 'watch', '--json', '--kind', 'config', ...args],
      }),
    );
    program.start();
    const changes = (): readonly Change[] =>
      program.output.split('\n').flatMap((line) => (line.startsWith('{') ? [JSON.parse(line) as Change] : []));
    return { program, changes };
  }

  const texts = (changes: readonly Change[]): readonly string[] =>
    changes.map(({ action, object }) => `${action} ${object.spec.annotations.name}`);

  async function createConfig(name: string): Promise<void> {
    await swarmctl('config', 'create', name, '--file', fileURLToPath(import.meta.url));
  }

  test('reports every change exactly once, even if the manager restarts', async () => {
    const first = watch();
    await waitFor('the stream', async () => value(await scrape(addrs.managerMetrics), 'swarm_watch_streams') === 1);
    for (const name of ['one', 'two', 'three']) await createConfig(name);
    await waitFor('three changes', () => first.changes().length === 3);
    await manager.stop();
    await waitFor('the end of the stream', () => !first.program.isRunning);
    const [one, two, three] = first.changes();
    expect(texts(first.changes())).toEqual(['create one', 'create two', 'create three']);
    expect(first.program.output).toContain(`to continue: swarmctl watch --resume-from ${three?.version}`);
    expect(first.program.exitCode).toBe(1);

    await manager.start();
    await createConfig('four');
    await swarmctl('config', 'rm', 'two');
    const second = watch('--resume-from', String(three?.version));
    await waitFor('what happened meanwhile', () => second.changes().length === 2);
    await createConfig('five');
    await waitFor('what happens now', () => second.changes().length === 3);
    expect(texts(second.changes())).toEqual(['create four', 'remove two', 'create five']);
    await second.program.stop();

    const third = watch('--resume-from', String(one?.version), '--action', 'create');
    await waitFor('everything since the first', () => third.changes().length === 4);
    expect(texts(third.changes())).toEqual(['create two', 'create three', 'create four', 'create five']);
    expect(third.changes()[0]?.version).toBe(two?.version);
    await third.program.stop();
  });

  test('is refused from a future version', async () => {
    await expect(swarmctl('watch', '--resume-from', '99999999')).rejects.toMatchObject({
      code: 1,
      stderr: 'swarmctl: versions are out of order\n',
    });
  });
});
