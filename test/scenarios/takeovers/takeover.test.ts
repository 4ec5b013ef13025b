import { afterEach, expect, it } from 'vitest';

import type { ComposeProjects } from '../../../src/agent/exec/index.js';
import {
  create,
  DeclaredStackSchema,
  NAMESPACE_LABEL,
  SavedProjectSchema,
  Takeover_State,
  TakeoverRequestSchema,
} from '../../../src/api/index.js';
import { errorText, NEVER, refusal, sleep, type Clock } from '../../../src/base/index.js';
import { takeoverFindings } from '../../../src/features/adoption/manager/takeover-rules.js';
import { adoptedProjects } from '../../../src/features/adoption/model/adopted-projects.js';
import { isUnderWay, takeovers } from '../../../src/features/adoption/model/takeovers.js';
import { Connection } from '../../../src/features/connection.js';
import { planDeployment } from '../../../src/features/deployments/client/index.js';
import { orderOf } from '../../../src/features/deployments/client/submit.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { SimExecutor, type SimScript } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';

const STOP_MS = 1_000;

/** An engine with the containers `web` and `db`, which have `restart: always`. */
class Engine implements ComposeProjects {
  readonly containers = new Map(['db', 'web'].map((id) => [id, { startedAt: 'first', policy: 'always' }]));
  readonly steps: string[] = [];
  readonly tasks = new Set<string>();
  hasRunBoth = false;
  startError = '';

  constructor(private readonly clock: () => Clock) {}

  get running(): readonly string[] {
    return [...this.containers].flatMap(([id, { startedAt, policy }]) => (startedAt ? `${id} ${policy}` : []));
  }

  envFiles = async () => [];

  check(): void {
    this.hasRunBoth ||= this.tasks.size > 0 && this.running.length > 0;
  }

  reboot(): void {
    this.tasks.clear();
    for (const one of this.containers.values()) one.startedAt = one.policy === 'always' ? 'boot' : '';
  }

  readonly inspect = async () => [];
  readonly bind = async () => {};
  readonly trackFolder = async () => {};
  readonly restoreFolder = async () => [];
  readonly untrackFolder = async () => {};
  readonly setAside = async () => false;
  readonly removeNetwork = async () => {};
  readonly runsTasksOf = async () => this.tasks.size > 0;
  readonly remove = async (id: string) => void this.containers.delete(id);
  readonly setRestartPolicy = async (id: string, policy: string) => this.#change(id, { policy });

  async save() {
    const containers = [...this.containers].map(([id, { startedAt, policy }]) => {
      const dependsOn: Record<string, string> = id === 'web' ? { db: 'service_started' } : {};
      return { id, name: id, service: id, startedAt, restartPolicy: policy, dependsOn };
    });
    return create(SavedProjectSchema, { containers });
  }

  async stateOf(id: string) {
    const found = this.containers.get(id);
    return found && { ...found, isStarting: false };
  }

  async stop(id: string): Promise<void> {
    const { startedAt } = this.containers.get(id) ?? {};
    await sleep(this.clock(), STOP_MS, NEVER);
    this.steps.push(`stop ${id}`);
    if (this.containers.get(id)?.startedAt === startedAt) this.#change(id, { startedAt: '' });
  }

  async start(id: string): Promise<void> {
    if (this.startError !== '') throw refusal(this.startError);
    this.steps.push(`start ${id}`);
    if (this.containers.get(id)?.startedAt === '') this.#change(id, { startedAt: 'again' });
    this.check();
  }

  #change(id: string, change: object): void {
    Object.assign(this.containers.get(id) ?? {}, change);
  }
}

afterEach(() => void Reflect.deleteProperty(SimExecutor.prototype, 'composeProjects'));

async function begin(
  script: SimScript,
  adoption: { containerIds?: string[]; timeoutMs?: number } = {},
  services = ['shop_db'],
) {
  const engine: Engine = new Engine(() => cluster.clock);
  Object.assign(SimExecutor.prototype, { composeProjects: engine });
  const cluster = new SimCluster({
    seed: 1,
    script: ({ id }) => ({
      startMs: 500,
      shutdownMs: 500,
      ...script,
      onStart: () => {
        engine.tasks.add(id);
        engine.check();
      },
      onExit: () => void engine.tasks.delete(id),
    }),
  });
  const manager = cluster.addManager();
  await cluster.wait(manager.life?.node.ready ?? Promise.resolve());
  const worker = cluster.addWorker();
  await cluster.step(5_000);
  const nodeId = cluster.view(
    (tx) => tx.find('node', by.all()).find(({ id }) => cluster.machineOf(id) === worker)?.id ?? '',
  );
  const specOf = (name: string) => ({
    annotations: { name, labels: { [NAMESPACE_LABEL]: 'shop' } },
    task: {
      runtime: { case: 'container' as const, value: { image: 'db' } },
      placement: { constraints: [`node.id==${nodeId}`] },
    },
    mode: { case: 'replicated' as const, value: { replicas: 1n } },
  });
  const items = services.map((name) => ({ object: { case: 'service' as const, value: specOf(name) } }));
  const declared = create(DeclaredStackSchema, { items });
  const project = { stack: 'shop', project: 'app', nodeId };
  const request = create(TakeoverRequestSchema, { project, containerIds: ['db', 'web'], ...adoption });
  const laptop = new AbortController();
  const channel = cluster.network.host(manager.host).dialSocket(CONTROL_SOCKET);
  const connection = new Connection(channel, cluster.clock, laptop.signal);
  const deploy = async (id: string, adopts = true): Promise<string | undefined> => {
    const wanted = { stack: 'shop', declared, claims: {}, adoption: adopts ? request : undefined };
    const planned = await planDeployment(connection, wanted, cluster.random);
    return planned.deploy(orderOf(id, 'ann'), true).then((outcome) => outcome.case, errorText);
  };
  const record = () => cluster.view((tx) => takeovers.get(tx, 'shop'));
  const untilEnd = async (limitMs = 300_000) => {
    await cluster.until(
      () => cluster.leader !== undefined && !cluster.view(takeovers.all).some(isUnderWay),
      limitMs,
      'the end',
    );
    await cluster.step(15_000);
    const isAdopted = cluster.view((tx) => adoptedProjects.get(tx, 'shop')) !== undefined;
    return { compose: engine.running, tasks: engine.tasks.size, isAdopted, hasRunBoth: engine.hasRunBoth };
  };
  return { cluster, manager, worker, engine, laptop, deploy, record, untilEnd, answer: deploy('one') };
}

const AS_STACK = { compose: [], tasks: 1, isAdopted: true, hasRunBoth: false };
const AS_BEFORE = { compose: ['db always', 'web always'], tasks: 0, isAdopted: false, hasRunBoth: false };

const CRASHING = { runMs: 100, exitCode: 1, logs: ['no such table'] };
const crashLogOf = (service: string) => ({ service, lastLines: [expect.stringContaining('no such table')] });

it('stops dependents first, and removes the containers only once the stack runs', async () => {
  const { cluster, engine, answer, untilEnd } = await begin({});
  expect(await cluster.wait(answer)).toBe('accepted');
  expect([engine.steps, engine.containers.size]).toEqual([['stop web', 'stop db'], 2]);
  expect([await untilEnd(), engine.containers.size]).toEqual([AS_STACK, 0]);
});

it('starts Compose again in its order, and keeps the log of the task that has failed', async () => {
  const { cluster, engine, answer, record, untilEnd } = await begin(CRASHING);
  await cluster.wait(answer);
  expect(await untilEnd()).toEqual(AS_BEFORE);
  expect(engine.steps.slice(2)).toEqual(['start db', 'start web']);
  expect(record()?.logs).toMatchObject([crashLogOf('shop_db')]);
});

it.each([
  [2, 2],
  [7, 5],
])('keeps the logs of several services, as any may be the cause: of %i that fail, %i', async (failing, kept) => {
  const services = Array.from({ length: failing }, (_, at) => `shop_web${at}`);
  const { cluster, answer, record, untilEnd } = await begin(CRASHING, {}, services);
  await cluster.wait(answer);
  expect(await untilEnd()).toEqual(AS_BEFORE);
  expect(record()?.logs).toMatchObject(services.slice(0, kept).map(crashLogOf));
});

it.each([
  [{}, 601_000],
  [{ timeoutMs: 20_000 }, 21_000],
])('gives up a stack that hangs, and refuses other deployments meanwhile: %j', async (limit, ms) => {
  const { cluster, answer, deploy, record, untilEnd } = await begin({ prepareMs: 3_600_000 }, limit);
  await cluster.wait(answer);
  expect(await cluster.wait(deploy('two', false))).toContain('is still adopting');
  expect(await untilEnd(ms + 15_000)).toEqual(AS_BEFORE);
  expect(record()?.reason).toContain('did not come up in time');
});

it('stops nothing if Compose has changed since the plan', async () => {
  const { cluster, engine, answer } = await begin({}, { containerIds: ['db', 'earlier-web'] });
  expect(await cluster.wait(answer)).toContain('Compose has started web since the plan');
  expect(engine.steps).toEqual([]);
});

it('has a finding for as long as a container cannot start again, and names one that is gone', async () => {
  const { cluster, engine, answer, record, untilEnd } = await begin(CRASHING);
  await cluster.wait(answer);
  engine.startError = 'port is already allocated';
  await cluster.step(120_000);
  expect(cluster.view(takeoverFindings)).toMatchObject([
    { severity: 'critical', why: expect.stringContaining('port is') },
  ]);
  engine.startError = '';
  engine.containers.delete('web');
  expect(await untilEnd()).toEqual({ ...AS_BEFORE, compose: ['db always'] });
  expect([cluster.view(takeoverFindings), record()?.missing]).toEqual([[], ['web']]);
});

const CASES = ['laptop', 'leader', 'swarmd', 'power'].flatMap((lost) =>
  ['stop', 'start', 'revert'].map((step) => ({ lost, step })),
);

it.each(CASES)('runs exactly one of both after the loss of the $lost during the $step', async ({ lost, step }) => {
  const { cluster, manager, worker, engine, laptop, record, untilEnd } = await begin(step === 'revert' ? CRASHING : {});
  const isDue = {
    stop: () => engine.steps.length === 1,
    start: () => engine.tasks.size === 1,
    revert: () => record()?.state === Takeover_State.REVERTING,
  }[step];
  await cluster.until(() => isDue?.() === true, 120_000, step);
  if (lost === 'laptop') laptop.abort();
  else {
    const machine = lost === 'leader' ? manager : worker;
    cluster.crash(machine, lost === 'swarmd' ? 'process' : 'machine');
    if (lost === 'power') engine.reboot();
    await cluster.step(200);
    cluster.start(machine);
  }
  expect(await untilEnd()).toEqual(step === 'start' ? AS_STACK : AS_BEFORE);
});
