import { create, type MessageInitShape } from '@bufbuild/protobuf';

import {
  discreteResource,
  durationFromMs,
  PortConfig_PublishMode,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  type ServiceSpec,
  type Task,
} from '../../../src/api/index.js';
import { randomInt } from '../../../src/base/index.js';
import type { SimScript } from '../../../src/sim/executor.js';
import type { SeededRandom } from '../../../src/sim/random.js';

/** Behaviour of tasks, by image. */
const SCRIPTS: Readonly<Record<string, SimScript>> = {
  steady: { startMs: 500, shutdownMs: 500 },
  slow: { prepareMs: 2_000, startMs: 3_000, shutdownMs: 8_000 },
  failing: { startMs: 200, runMs: 900, exitCode: 1 },
  sick: { startMs: 900, unhealthy: true },
  missing: { prepareError: 'No such image' },
  done: { runMs: 2_000 },
};
const GOOD_IMAGES = ['steady', 'steady', 'slow'];
const BAD_IMAGES = ['failing', 'sick', 'missing'];

type ServiceInit = Exclude<MessageInitShape<typeof ServiceSpecSchema>, ServiceSpec>;

/** Behaviour of a task in the crowd scenario. */
export function crowdScript({ spec }: Task): SimScript {
  return SCRIPTS[imageOf(spec)] ?? {};
}

/** Whether tasks with this spec always fail soon. */
export function isHopeless(spec: Task['spec']): boolean {
  return BAD_IMAGES.includes(imageOf(spec));
}

function imageOf(spec: Task['spec']): string {
  return spec?.runtime.case === 'container' ? spec.runtime.value.image : '';
}

/** Random services. Together they need more resources than the nodes have. */
export class CrowdSpecs {
  readonly #random: SeededRandom;
  readonly #replicasMax: number;

  constructor(random: SeededRandom, replicasMax: number) {
    this.#random = random;
    this.#replicasMax = replicasMax;
  }

  /** The spec of a new service. */
  created(name: string): ServiceSpec {
    const random = this.#random;
    const isJob = random.float() < 0.15;
    const { STOP_FIRST, START_FIRST } = UpdateConfig_UpdateOrder;
    const { PAUSE, CONTINUE, ROLLBACK } = UpdateConfig_FailureAction;
    const update = {
      parallelism: BigInt(randomInt(random, 5)),
      delay: durationFromMs(randomInt(random, 3) * 500),
      monitor: durationFromMs(2_000),
      order: this.#pick([STOP_FIRST, STOP_FIRST, START_FIRST]),
      failureAction: this.#pick([PAUSE, CONTINUE, ROLLBACK]),
    };
    const count = BigInt(1 + randomInt(random, this.#replicasMax));
    return create(ServiceSpecSchema, {
      annotations: { name },
      task: {
        runtime: { case: 'container', value: { image: isJob ? 'done' : this.#pick(GOOD_IMAGES) } },
        restart: {
          condition: RestartPolicy_RestartCondition.ANY,
          delay: durationFromMs(500 + randomInt(random, 4) * 1_000),
          maxAttempts: isJob ? 3n : 0n,
        },
        ...this.#demands(),
      },
      ...(isJob
        ? { mode: { case: 'replicatedJob', value: { totalCompletions: count, maxConcurrent: 1n + count / 3n } } }
        : { mode: { case: 'replicated', value: { replicas: count } }, update, rollback: update }),
      ...(random.float() < 0.2 ? { endpoint: { ports: [this.#hostPort()] } } : {}),
    });
  }

  /** Reservations that fill a node with a few tasks, and constraints that exclude some nodes. */
  #demands(): Pick<ServiceInit['task'] & object, 'resources' | 'placement'> {
    const random = this.#random;
    const cpus = this.#pick([0n, 500_000_000n, 1_000_000_000n, 3_000_000_000n]);
    const generic = random.float() < 0.15 ? [discreteResource(this.#pick(['gpu', 'fpga']), 1n)] : [];
    const spread = ['node.labels.zone', 'node.labels.rack'].slice(0, randomInt(random, 3));
    return {
      resources: { reservations: { nanoCpus: cpus, generic } },
      placement: {
        constraints: random.float() < 0.3 ? ['node.labels.disk==ssd'] : [],
        preferences: spread.map((spreadDescriptor) => ({
          Preference: { case: 'spread', value: { spreadDescriptor } },
        })),
        maxReplicas: BigInt(this.#pick([0, 0, 1, 2])),
      },
    };
  }

  #hostPort() {
    const publishedPort = 8_000 + randomInt(this.#random, 4);
    return { targetPort: 80, publishedPort, publishMode: PortConfig_PublishMode.HOST };
  }

  /** The same service with another number of replicas or with other tasks. */
  changed(spec: ServiceSpec): ServiceSpec {
    const { task, mode } = spec;
    if (mode.case === 'replicated' && this.#random.float() < 0.4) {
      const replicas = BigInt(randomInt(this.#random, this.#replicasMax));
      return { ...spec, mode: { case: 'replicated', value: { ...mode.value, replicas } } };
    }
    if (task?.runtime.case !== 'container') return spec;
    const isBad = mode.case === 'replicated' && this.#random.float() < 0.3;
    const image = mode.case === 'replicated' ? this.#pick(isBad ? BAD_IMAGES : GOOD_IMAGES) : 'done';
    const runtime = { case: 'container' as const, value: { ...task.runtime.value, image } };
    return { ...spec, task: { ...task, runtime, forceUpdate: task.forceUpdate + 1n } };
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[randomInt(this.#random, choices.length)] as T;
  }
}
