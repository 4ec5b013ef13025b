import { create } from '@bufbuild/protobuf';

import {
  AnnotationsSchema,
  SecretSpecSchema,
  ServiceSpecSchema,
  UpdateConfig_FailureAction,
  UpdateServiceRequest_Rollback,
  VersionSchema,
  withLabels,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../src/api/index.js';
import { Code, errorText, isSwarmError, NEVER, randomInt, sleep } from '../../../src/base/index.js';
import { asByPerson, HOLD_LABEL } from '../../../src/features/automation/model/index.js';
import { CRON_RUN_LABEL } from '../../../src/features/jobs/model/labels.js';
import { STACK_ROLLBACK_LABEL } from '../../../src/features/stacks/model/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import type { SeededRandom } from '../../../src/sim/random.js';
import { runOf } from '../../../src/specs/job-kinds.js';
import { by } from '../../../src/store/index.js';
import { AutomationRules } from '../rules/automation-rules.js';
import { ClockFaults } from '../harness/clock-faults.js';
import { TaskRules } from '../rules/task-rules.js';

const CALL = { signal: NEVER };
const STACK = { 'com.docker.stack.namespace': 'shop' };
const SECRET = 'db';
const TAIL_LINES = 40;

/** Maximum virtual time until the cluster settles after the last disturbance. */
const SETTLE_MS = 75_000;

/** Error codes of a user's call if its manager dies. */
const LOST: ReadonlySet<Code> = new Set([Code.UNAVAILABLE, Code.CANCELED, Code.ABORTED]);

const SCRIPTS: Readonly<Record<string, SimScript>> = {
  web: { startMs: 300, shutdownMs: 300 },
  bad: { startMs: 300, runMs: 500, exitCode: 1 },
  job: { runMs: 8_000 },
  long: { runMs: 90_000 },
};

export interface AutomationOptions {
  readonly seed: number;
  readonly happenings?: number;
  readonly tailLines?: number;
}

export type AutomationResult = AutomationRules['seen'] & { readonly trace: readonly string[] };

/**
 * Runs cron jobs, secret changes and stack rollbacks at the same time, while managers and workers die and clocks
 * change. Users work on the swarm one after the other, some of them slowly. Automatic changes must not make any of
 * their commands fail.
 * @throws an Error with the seed and the end of the trace.
 */
export async function runAutomation(options: AutomationOptions): Promise<AutomationResult> {
  const run = new AutomationRun(options);
  try {
    await run.run();
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    const tail = run.cluster.trace.tail(options.tailLines ?? TAIL_LINES);
    throw new Error(`seed ${options.seed}: ${text}\n${tail}\nreplay with SIM_SEED=${options.seed}`, { cause: error });
  }
  return { ...run.rules.seen, trace: run.cluster.trace.lines };
}

class AutomationRun {
  readonly cluster: SimCluster;
  readonly rules = new AutomationRules();
  readonly #random: SeededRandom;
  #versions = 0;

  constructor(private readonly options: AutomationOptions) {
    this.cluster = new SimCluster({
      seed: options.seed,
      script: (task) => SCRIPTS[imageOf(task).split(':')[0] ?? ''] ?? {},
      watchers: (cluster) => [
        this.rules,
        new TaskRules({
          clock: cluster.clock,
          wasGiven: (nodeId, taskId) => cluster.machineOf(nodeId)?.given.has(taskId),
        }),
      ],
    });
    this.#random = this.cluster.random.fork();
  }

  async run(): Promise<void> {
    const { cluster } = this;
    await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
    for (const machine of [cluster.addWorker(), cluster.addWorker()]) {
      const { intercept } = machine.executor;
      machine.executor.intercept = (controller) => {
        intercept?.(controller);
        this.rules.container(controller);
      };
    }
    await cluster.step(1_000);
    await this.#person('deploys', () => this.#deploy());
    await cluster.step(40_000);
    const clocks = new ClockFaults(cluster, this.options.seed);
    for (let count = 0; count < (this.options.happenings ?? 12); count++) {
      if (this.#random.float() < 0.2) this.#disturb();
      clocks.happen();
      await cluster.step(randomInt(this.#random, this.#random.float() < 0.5 ? 2_000 : 40_000));
      const [what, command] = this.#command();
      await this.#person(what, command);
    }
    await this.#settle();
  }

  #disturb(): void {
    const { cluster } = this;
    const machine = this.#pick([cluster.manager, ...cluster.workers]) ?? cluster.manager;
    if (machine.life === undefined) cluster.start(machine);
    else cluster.crash(machine, 'process', { kind: 'kept' });
  }

  #command(): readonly [string, () => Promise<void>] {
    const commands: readonly (readonly [string, () => Promise<void>])[] = [
      ['deploys', () => this.#deploy()],
      ['deploys', () => this.#deploy()],
      ['updates slowly', () => this.#updateOne()],
      ['rolls a service back', () => this.#rollbackOne()],
      ['takes the stack back', () => this.#request('shop_web', STACK_ROLLBACK_LABEL, 'previous')],
      ['starts a run', () => this.#request('shop_backup', CRON_RUN_LABEL, 'now')],
      ['removes a run', () => this.#removeRun()],
      ['removes the cron job', () => this.#remove('shop_backup')],
      ['holds or releases', () => this.#hold()],
      ['updates a service through a stock manager', () => this.#takeWrongLabel()],
    ];
    return this.#pick(commands) ?? ['deploys', () => this.#deploy()];
  }

  /**
   * Runs a user's command to its end. It may only fail if its manager died, through the user's own fault, or because an
   * update failed meanwhile and its service was rolled back: then the user would overwrite what they have not seen.
   */
  async #person(what: string, command: () => Promise<void>): Promise<void> {
    const { cluster } = this;
    if (cluster.manager.life === undefined) cluster.start(cluster.manager);
    await cluster.until(() => cluster.manager.life?.node.control() !== undefined, 120_000, 'the manager serves');
    cluster.trace.note(`somebody ${what}`);
    const before = cluster.disturbances;
    const { failedUpdates } = this.rules;
    try {
      await cluster.wait(command(), 300_000, `somebody ${what}`);
    } catch (error) {
      if (this.rules.failedUpdates !== failedUpdates && errorText(error) === 'update out of sequence') {
        cluster.trace.note('  refused: the service was rolled back meanwhile');
        return;
      }
      if (!isSwarmError(error) || (cluster.disturbances === before && !isOwnFault(error))) throw error;
      if (cluster.disturbances !== before && !LOST.has(error.code) && error.code !== Code.UNKNOWN && !isOwnFault(error))
        throw error;
      cluster.trace.note(`  refused: ${error.message}`);
    }
  }

  /**
   * Like `docker stack deploy`: first the secret, then the versions of all services at once, then one service after the
   * other.
   */
  async #deploy(): Promise<void> {
    const control = this.cluster.control();
    const version = ++this.#versions;
    const secretId = await this.#deploySecret(this.#random.float() < 0.5 ? `data ${version}` : undefined);
    const { services } = await control.listServices({ filters: { labels: STACK } }, CALL);
    const known = new Map(services.map((service) => [service.spec?.annotations?.name ?? '', service]));
    const isBad = this.#random.float() < 0.2;
    for (const spec of this.#stack(version, secretId, isBad)) {
      await this.#pause(3_000);
      const service = known.get(spec.annotations?.name ?? '');
      if (service === undefined) await control.createService({ spec }, CALL);
      else await control.updateService({ serviceId: service.id, ...versionOf(service), spec }, CALL);
    }
  }

  async #deploySecret(changed: string | undefined): Promise<string> {
    const control = this.cluster.control();
    const labels = { ...STACK, 'com.swarmkit.versions': '2' };
    const annotations = create(AnnotationsSchema, { name: SECRET, labels });
    const find = async () => (await control.listSecrets({ filters: { names: [SECRET] } }, CALL)).secrets[0];
    const present = await find();
    const data = new TextEncoder().encode(changed ?? 'data');
    const spec = create(SecretSpecSchema, { annotations, data });
    if (present === undefined) return (await control.createSecret({ spec }, CALL)).secret?.id ?? '';
    const secretVersion = present.meta?.version;
    if (changed !== undefined && secretVersion !== undefined) {
      await control.updateSecret({ secretId: present.id, secretVersion, spec }, CALL);
    }
    return (await find())?.id ?? '';
  }

  #stack(version: number, secretId: string, isBad: boolean): readonly ServiceSpec[] {
    const secrets = [{ secretId, secretName: SECRET, target: { case: 'file' as const, value: { name: 'db' } } }];
    const specOf = (name: string, image: string, replicas: bigint, labels: Record<string, string> = {}): ServiceSpec =>
      create(ServiceSpecSchema, {
        annotations: { name: `shop_${name}`, labels: { ...STACK, ...labels } },
        task: { runtime: { case: 'container', value: { image, secrets } } },
        mode: { case: 'replicated', value: { replicas } },
        update: { parallelism: 1n, failureAction: this.#pick([PAUSE, ROLLBACK]) ?? PAUSE },
      });
    const cron = { 'com.swarmkit.cron': '* * * * *', 'com.swarmkit.cron.overlap': this.#pick(OVERLAPS) ?? 'skip' };
    return [
      specOf('web', isBad ? `bad:${version}` : `web:${version}`, 2n, { 'com.swarmkit.stack.on-failure': 'rollback' }),
      specOf('api', `web:${version % 3}`, 1n),
      specOf('backup', this.#pick(['job:1', 'long:1', 'bad:1']) ?? 'job:1', 0n, cron),
    ];
  }

  /** Reads a service, waits for a while, and then changes it. */
  async #updateOne(): Promise<void> {
    const service = await this.#find(this.#pick(['shop_web', 'shop_api', 'shop_backup']) ?? '');
    if (service?.spec?.task?.runtime.case !== 'container') return;
    await this.#pause(40_000);
    const { task } = service.spec;
    const runtime = {
      ...service.spec.task.runtime,
      value: { ...service.spec.task.runtime.value, dir: `/${++this.#versions}` },
    };
    const spec = { ...service.spec, task: { ...task, runtime } };
    await this.cluster.control().updateService({ serviceId: service.id, ...versionOf(service), spec }, CALL);
  }

  async #rollbackOne(): Promise<void> {
    const service = await this.#find('shop_api');
    if (service?.previousSpec === undefined || service.spec === undefined) return;
    const request = { serviceId: service.id, ...versionOf(service), spec: service.spec };
    await this.cluster.control().updateService({ ...request, rollback: UpdateServiceRequest_Rollback.PREVIOUS }, CALL);
  }

  async #request(name: string, label: string, value: string): Promise<void> {
    const service = await this.#find(name);
    if (service?.spec === undefined) return;
    const spec = withLabels(asByPerson(service.spec), { [label]: value });
    await this.cluster.control().updateService({ serviceId: service.id, ...versionOf(service), spec }, CALL);
  }

  /**
   * Stores an invalid label, or a request that must never be stored, like a leader that does not know our labels.
   * Later commands must not fail because of it.
   */
  async #takeWrongLabel(): Promise<void> {
    const [name, label] = this.#pick(WRONG_LABELS) ?? ['', {}];
    await this.cluster.store.update((tx) => {
      const [service] = tx.find('service', by.name(name));
      if (service?.spec === undefined) return;
      const { updateStatus: _, ...kept } = service;
      const specVersion = create(VersionSchema, { index: service.meta?.version?.index ?? 0n });
      tx.update('service', { ...kept, spec: withLabels(service.spec, label), specVersion, previousSpec: service.spec });
    });
  }

  async #removeRun(): Promise<void> {
    const { services } = await this.cluster.control().listServices({}, CALL);
    const run = this.#pick(services.filter((service) => runOf(service) !== undefined));
    if (run !== undefined) await this.cluster.control().removeService({ serviceId: run.id }, CALL);
  }

  async #remove(name: string): Promise<void> {
    const service = await this.#find(name);
    if (service !== undefined) await this.cluster.control().removeService({ serviceId: service.id }, CALL);
  }

  async #hold(held?: boolean): Promise<void> {
    const control = this.cluster.control();
    const cluster = (await control.listClusters({}, CALL)).clusters[0];
    const clusterVersion = cluster?.meta?.version;
    if (cluster?.spec?.annotations === undefined || clusterVersion === undefined) return;
    const { [HOLD_LABEL]: since, ...others } = cluster.spec.annotations.labels;
    const labels = (held ?? since === undefined) ? { ...others, [HOLD_LABEL]: 'now' } : others;
    const spec = { ...cluster.spec, annotations: { ...cluster.spec.annotations, labels } };
    await control.updateCluster({ clusterId: cluster.id, clusterVersion, spec }, CALL);
  }

  async #find(name: string): Promise<Service | undefined> {
    return (await this.cluster.control().listServices({ filters: { names: [name] } }, CALL)).services[0];
  }

  #pause(longestMs: number): Promise<void> {
    return sleep(this.cluster.clock, randomInt(this.#random, longestMs), NEVER);
  }

  /** Ends the hold, waits until the cluster has settled, and checks that every service has the current secret. */
  async #settle(): Promise<void> {
    const { cluster } = this;
    for (const machine of cluster.machines.values()) if (machine.life === undefined) cluster.start(machine);
    await this.#person('releases', () => this.#hold(false));
    await cluster.step(SETTLE_MS);
    const problems = cluster.view((tx) => {
      const present = tx.find('secret', by.name(SECRET))[0]?.id;
      const outdated = tx.find('service', by.all()).filter(({ spec, updateStatus }) => {
        const container = spec?.task?.runtime.case === 'container' ? spec.task.runtime.value : undefined;
        const isWaiting = updateStatus !== undefined && updateStatus.completedAt === undefined;
        const isJob = spec?.mode.case === 'replicatedJob';
        const [reference] = container?.secrets ?? [];
        return !isWaiting && !isJob && reference?.secretName === SECRET && reference.secretId !== present;
      });
      return outdated.map(({ spec }) => `${spec?.annotations?.name} has old data`);
    });
    if (problems.length > 0) throw new Error(problems.join('; '));
  }

  #pick<T>(choices: readonly T[]): T | undefined {
    return choices[randomInt(this.#random, choices.length)];
  }
}

const { PAUSE, ROLLBACK } = UpdateConfig_FailureAction;
const OVERLAPS = ['skip', 'replace', 'allow'];

/** Labels that our managers refuse, or never store. */
const WRONG_LABELS: readonly (readonly [string, Readonly<Record<string, string>>])[] = [
  ['shop_web', { 'com.swarmkit.stack.revisions': 'all' }],
  ['shop_api', { [STACK_ROLLBACK_LABEL]: 'last' }],
  ['shop_backup', { [CRON_RUN_LABEL]: 'later' }],
];

/**
 * Whether the user asked for something that does not exist, such as an earlier revision or a run that has just ended.
 */
function isOwnFault(error: unknown): boolean {
  return isSwarmError(error, Code.NOT_FOUND) || isSwarmError(error, Code.FAILED_PRECONDITION);
}

function versionOf({ meta }: Service): {
  readonly serviceVersion?: NonNullable<NonNullable<Service['meta']>['version']>;
} {
  return meta?.version === undefined ? {} : { serviceVersion: meta.version };
}

function imageOf({ spec }: Task): string {
  return spec?.runtime.case === 'container' ? spec.runtime.value.image : '';
}
