import { create, type MessageInitShape } from '@bufbuild/protobuf';

import {
  AnnotationsSchema,
  durationFromMs,
  NodeSpec_Availability,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  type Control,
  type Secret,
  type SecretReferenceSchema,
  type ServiceSpec,
  type Task,
} from '../../../src/api/index.js';
import { Code, isSwarmError, randomInt, toSwarmError, type SwarmError, NEVER } from '../../../src/base/index.js';
import type { RpcClient } from '../../../src/rpc/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import type { SeededRandom } from '../../../src/sim/random.js';
import { DRAIN_LABEL } from '../../../src/specs/labels.js';
import { by } from '../../../src/store/index.js';
import type { Acknowledged } from '../rules/acknowledged.js';
import { DockerClient } from './docker-client.js';
import { NetworkOperator } from '../networks/network-operator.js';

/** Behaviour of tasks, by image. */
const SCRIPTS: Readonly<Record<string, SimScript>> = {
  steady: {},
  slow: { prepareMs: 900, startMs: 400, shutdownMs: 1_500 },
  hesitant: { temporaryFailures: 2, startMs: 100 },
  brief: { runMs: 3_000, exitCode: 0 },
  failing: { runMs: 2_500, exitCode: 1 },
  rejected: { prepareError: 'no such image' },
  sick: { unhealthy: true },
};

/** Images whose tasks keep running. */
const GOOD_IMAGES = ['steady', 'slow', 'hesitant'];

const CALL = { signal: NEVER };

const SERVICES_MAX = 6;

const ATTEMPTS_MAX = 50;

/** Share of node updates that request a drain with replacements first. */
const SAFE_DRAIN_CHANCE = 0.3;

/** Small enough that all tasks fit on one node. */
const RESERVED_NANO_CPUS = 20_000_000n;

type ServiceInit = Exclude<MessageInitShape<typeof ServiceSpecSchema>, ServiceSpec>;

/** Error codes that random calls may cause. */
const REFUSALS: ReadonlySet<Code> = new Set([
  Code.NOT_FOUND,
  Code.ALREADY_EXISTS,
  Code.FAILED_PRECONDITION,
  Code.UNKNOWN,
  Code.UNAVAILABLE,
  Code.ABORTED,
  Code.CANCELED,
  Code.DEADLINE_EXCEEDED,
]);

/** Whether random calls may cause this error: a refusal, or a disk failure. */
export function isRefusal(error: unknown): error is SwarmError {
  return isSwarmError(error) && (REFUSALS.has(error.code) || /E(IO|NOSPC)/.test(error.message));
}

/** Behaviour of a task in the scenarios. */
export function scriptOf(task: Task): SimScript {
  return SCRIPTS[imageOf(task)] ?? {};
}

/** Whether the task keeps running until it is stopped. */
export function canRun(task: Task): boolean {
  return GOOD_IMAGES.includes(imageOf(task));
}

function imageOf({ spec }: Task): string {
  return spec?.runtime.case === 'container' ? spec.runtime.value.image : '';
}

/** Makes random calls to the control API, and records the acknowledged changes. */
export class Operator {
  readonly #cluster: SimCluster;
  readonly #acknowledged: Acknowledged;
  readonly #random: SeededRandom;
  /** Services with a call in progress. */
  readonly #busy = new Set<string>();
  readonly #secrets: Secret[] = [];
  readonly #networks: NetworkOperator;
  readonly #mayRepeat: boolean;
  #created = 0;
  readonly #manager: () => SimMachine | undefined;
  /** The first unexpected error. */
  failure: SwarmError | undefined;

  /**
   * @param manager chooses the manager for each call. It may be a follower, which may repeat a call to the leader. A
   * refusal may then be for the repeated call.
   */
  constructor(cluster: SimCluster, acknowledged: Acknowledged, manager?: () => SimMachine | undefined) {
    this.#cluster = cluster;
    this.#acknowledged = acknowledged;
    this.#random = cluster.random.fork();
    this.#networks = new NetworkOperator(this.#random.fork());
    this.#manager = manager ?? (() => cluster.manager);
    this.#mayRepeat = manager !== undefined;
  }

  /** Starts one random call, if possible. */
  act(): void {
    const { random } = this;
    const manager = this.#manager();
    if (manager?.life?.node.control() === undefined) return;
    const roll = random.float();
    const control = this.#cluster.control(manager);
    if (roll < 0.25) this.#go('create', () => this.#createService(control));
    else if (roll < 0.5) this.#go('update', () => this.#updateService(control));
    else if (roll < 0.6) this.#go('scale', () => this.#scaleService(control, DockerClient.of(manager)));
    else if (roll < 0.7) this.#go('remove', () => this.#removeService(control));
    else if (roll < 0.76) this.#go('network', () => this.#networks.change(control));
    else if (roll < 0.82) this.#go('secret', () => this.#createSecret(control));
    else this.#go('node', () => this.#updateNode(control));
  }

  /** Makes all remaining nodes available again. */
  async activateAll(): Promise<void> {
    const control = this.#cluster.control();
    for (const { id } of this.#cluster.view((tx) => tx.find('node', by.all()))) {
      await this.#insist(() => this.#setAvailability(control, id, NodeSpec_Availability.ACTIVE));
    }
  }

  get random(): SeededRandom {
    return this.#random;
  }

  #go(what: string, call: () => Promise<void>): void {
    this.#cluster.trace.note(`operator ${what}`);
    call().catch((error: unknown) => {
      if (this.#networks.isOvertaken(error)) return this.#cluster.trace.note('refused: its network is gone');
      if (isRefusal(error)) return this.#cluster.trace.note(`refused ${error.code}`);
      this.failure ??= toSwarmError(error);
    });
  }

  async #createService(control: RpcClient<typeof Control>): Promise<void> {
    if (this.#acknowledged.present.length >= SERVICES_MAX) return;
    const spec = this.#spec(`service-${++this.#created}`);
    const { service } = await control.createService({ spec }, CALL);
    if (service !== undefined) this.#acknowledged.stored(service);
  }

  async #updateService(control: RpcClient<typeof Control>): Promise<void> {
    await this.#withService(async (id) => {
      const { service } = await control.getService({ serviceId: id }, CALL);
      if (service?.spec === undefined) return;
      const spec = this.#changed(service.spec);
      this.#acknowledged.asked(id, spec);
      try {
        const serviceVersion = service.meta?.version;
        const request = { serviceId: id, spec, ...(serviceVersion === undefined ? {} : { serviceVersion }) };
        const answer = await control.updateService(request, CALL);
        if (answer.service !== undefined) this.#acknowledged.stored(answer.service);
      } catch (error) {
        if (!this.#mayRepeat && !mayHaveHappened(error)) this.#acknowledged.refused(id, spec);
        throw error;
      }
    });
  }

  async #scaleService(control: RpcClient<typeof Control>, docker: DockerClient | undefined): Promise<void> {
    await this.#withService(async (id) => {
      const { service } = await control.getService({ serviceId: id }, CALL);
      if (service?.spec?.mode.case !== 'replicated') return;
      const replicas = BigInt(randomInt(this.#random, 9));
      const value = { ...service.spec.mode.value, replicas };
      this.#acknowledged.asked(id, { ...service.spec, mode: { case: 'replicated', value } });
      const spec = await docker?.scale(service, replicas);
      if (spec !== undefined) this.#acknowledged.stored({ ...service, spec });
    });
  }

  async #removeService(control: RpcClient<typeof Control>): Promise<void> {
    await this.#withService(async (id) => {
      this.#acknowledged.removing(id);
      await control.removeService({ serviceId: id }, CALL);
      this.#acknowledged.removed(id);
    });
  }

  async #withService(call: (id: string) => Promise<void>): Promise<void> {
    const id = this.#pick(this.#acknowledged.present.filter((each) => !this.#busy.has(each)));
    if (id === undefined) return;
    this.#busy.add(id);
    try {
      await call(id);
    } finally {
      this.#busy.delete(id);
    }
  }

  async #createSecret(control: RpcClient<typeof Control>): Promise<void> {
    const name = `secret-${this.#created}-${this.#secrets.length}-${randomInt(this.#random, 1e6)}`;
    const { secret } = await control.createSecret(
      { spec: { annotations: { name }, data: this.#random.bytes(16) } },
      CALL,
    );
    if (secret !== undefined) this.#secrets.push(secret);
  }

  async #updateNode(control: RpcClient<typeof Control>): Promise<void> {
    if (this.#cluster.manager.life?.node.store() === undefined) return;
    const node = this.#pick(this.#cluster.view((tx) => tx.find('node', by.all())));
    const { ACTIVE, PAUSE, DRAIN } = NodeSpec_Availability;
    if (this.#random.float() < SAFE_DRAIN_CHANCE) return this.#drainSafely(control, node?.id ?? '');
    await this.#setAvailability(control, node?.id ?? '', this.#pick([ACTIVE, ACTIVE, PAUSE, DRAIN]) ?? ACTIVE);
  }

  async #drainSafely(control: RpcClient<typeof Control>, nodeId: string): Promise<void> {
    const { node } = await control.getNode({ nodeId }, CALL);
    if (node?.spec === undefined || node.meta?.version === undefined) return;
    const annotations = { ...(node.spec.annotations ?? create(AnnotationsSchema)), labels: { [DRAIN_LABEL]: 'true' } };
    const spec = { ...node.spec, availability: NodeSpec_Availability.PAUSE, annotations };
    await control.updateNode({ nodeId, nodeVersion: node.meta.version, spec }, CALL);
  }

  async #setAvailability(
    control: RpcClient<typeof Control>,
    nodeId: string,
    availability: NodeSpec_Availability,
  ): Promise<void> {
    const { node } = await control.getNode({ nodeId }, CALL);
    if (node?.spec === undefined || node.meta?.version === undefined) return;
    const spec = { ...node.spec, availability };
    await control.updateNode({ nodeId, nodeVersion: node.meta.version, spec }, CALL);
  }

  /** Retries while other clients change the same object. */
  async #insist(call: () => Promise<void>): Promise<void> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await call();
      } catch (error) {
        if (attempt >= ATTEMPTS_MAX || !isSwarmError(error, Code.UNKNOWN)) throw error;
      }
    }
  }

  #spec(name: string): ServiceSpec {
    const random = this.#random;
    const order = this.#pick([UpdateConfig_UpdateOrder.STOP_FIRST, UpdateConfig_UpdateOrder.START_FIRST]) ?? 0;
    const { PAUSE, CONTINUE, ROLLBACK } = UpdateConfig_FailureAction;
    const [parallelism, delayMs] = [BigInt(randomInt(random, 4)), randomInt(random, 3) * 500];
    const update = {
      parallelism,
      // The Engine API does not tell zero from none.
      ...(delayMs === 0 ? {} : { delay: durationFromMs(delayMs) }),
      failureAction: this.#pick([PAUSE, CONTINUE, ROLLBACK]) ?? PAUSE,
      monitor: durationFromMs(2_000),
      order,
    };
    return create(ServiceSpecSchema, {
      annotations: { name },
      task: {
        runtime: { case: 'container', value: { image: this.#image(), secrets: this.#someSecrets() } },
        resources: { reservations: { nanoCpus: random.float() < 0.5 ? 0n : RESERVED_NANO_CPUS } },
        networks: this.#networks.networks(),
        restart: {
          condition:
            random.float() < 0.5 ? RestartPolicy_RestartCondition.ANY : RestartPolicy_RestartCondition.ON_FAILURE,
          delay: durationFromMs(400 + randomInt(random, 4) * 700),
        },
      },
      mode: this.#mode(),
      endpoint: this.#networks.endpoint(),
      update,
      rollback: { ...update, failureAction: PAUSE },
    });
  }

  #mode(): ServiceInit['mode'] & object {
    const count = BigInt(1 + randomInt(this.#random, 7));
    if (this.#random.float() < 0.8) return { case: 'replicated', value: { replicas: count } };
    return { case: 'global', value: {} };
  }

  #image(): string {
    const good = this.#random.float() < 0.75;
    return this.#pick(good ? GOOD_IMAGES : Object.keys(SCRIPTS)) ?? 'steady';
  }

  #someSecrets(): MessageInitShape<typeof SecretReferenceSchema>[] {
    const secret = this.#random.float() < 0.3 ? this.#pick(this.#secrets) : undefined;
    if (secret === undefined) return [];
    const secretName = secret.spec?.annotations?.name ?? '';
    return [
      {
        secretId: secret.id,
        secretName,
        target: { case: 'file', value: { name: secretName, uid: '0', gid: '0', mode: 0o444 } },
      },
    ];
  }

  /** Changes the number of replicas, or the tasks. */
  #changed(spec: ServiceSpec): ServiceSpec {
    if (spec.mode.case === 'replicated' && this.#random.float() < 0.5) {
      const replicas = BigInt(randomInt(this.#random, 9));
      return { ...spec, mode: { case: 'replicated', value: { ...spec.mode.value, replicas } } };
    }
    const { task } = spec;
    if (task?.runtime.case !== 'container') return spec;
    const image = this.#image();
    const runtime = { case: 'container' as const, value: { ...task.runtime.value, image } };
    return { ...spec, task: { ...task, runtime, forceUpdate: task.forceUpdate + 1n } };
  }

  #pick<T>(choices: readonly T[]): T | undefined {
    return choices[randomInt(this.#random, choices.length)];
  }
}

/** Whether a failed call may have taken effect. */
function mayHaveHappened(error: unknown): boolean {
  return !isSwarmError(error) || error.code === Code.UNAVAILABLE || error.code === Code.CANCELED;
}
