import { create, type MessageInitShape } from '@bufbuild/protobuf';

import {
  Explain,
  NodeSchema,
  NodeStatus_State,
  ServiceSchema,
  ServiceSpecSchema,
  TaskSchema,
  TaskState,
  type Node,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../api/index.js';
import { SILENT_LOGGER } from '../../../base/index.js';
import { createPlanning, type Planning } from '../../../manager/planning.js';
import { createClient, LocalChannel, type RpcClient } from '../../../rpc/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { MemoryStore, type Objects, type TableName } from '../../../store/index.js';

/** Fields of a message, but not a complete message. */
export type Init<T> = Exclude<T, { readonly $typeName: string }>;

/** Runs the real store, scheduler, rebalancer and Explain service. */
export class ExplainWorld implements AsyncDisposable {
  readonly clock = new SimClock();
  readonly store = new MemoryStore({}, { clock: this.clock });
  readonly planning: Planning;
  readonly client: RpcClient<typeof Explain>;
  readonly call = { signal: new AbortController().signal };
  readonly #abort = new AbortController();
  readonly #running: Promise<unknown>[];

  constructor() {
    const deps = { store: this.store, clock: this.clock, random: new SeededRandom(3), log: SILENT_LOGGER };
    this.planning = createPlanning(deps);
    this.client = createClient(Explain, new LocalChannel([this.planning.explain.service()], () => undefined));
    this.#running = this.planning.components.map((component) => component.run(this.#abort.signal));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#abort.abort(new Error('the test is over'));
    await Promise.all(this.#running);
  }

  async put<T extends TableName>(table: T, ...objects: readonly Objects[T][]): Promise<void> {
    await this.store.update((tx) => {
      for (const object of objects) tx.create(table, object);
    });
    await this.clock.settle();
  }

  /** Waits for a call, and advances the clock until it ends. */
  async answer<T>(call: Promise<T>): Promise<T> {
    let outcome: { readonly value: Promise<T> } | undefined;
    const settled = call.then(
      () => (outcome = { value: call }),
      () => (outcome = { value: call }),
    );
    await this.clock.runUntil(() => outcome !== undefined, 60_000);
    await settled;
    return call;
  }
}

export function testNode(id: string, init: Init<MessageInitShape<typeof NodeSchema>> = {}): Node {
  return create(NodeSchema, {
    id,
    status: { state: NodeStatus_State.READY },
    spec: {},
    description: { hostname: `host-${id}`, resources: { nanoCpus: 4_000_000_000n } },
    ...init,
  });
}

/** A replicated service spec named `web`. */
export function testSpec(init: Init<MessageInitShape<typeof ServiceSpecSchema>> = {}): ServiceSpec {
  return create(ServiceSpecSchema, {
    annotations: { name: 'web' },
    task: { runtime: { case: 'container', value: { image: 'nginx:1' } } },
    mode: { case: 'replicated', value: { replicas: 2n } },
    ...init,
  });
}

/** A service with id `s`. */
export function testService(init: Init<MessageInitShape<typeof ServiceSchema>> = {}): Service {
  return create(ServiceSchema, { id: 's', spec: testSpec(), specVersion: { index: 1n }, ...init });
}

/** A running task in slot 1 of service `s`, on node `a`. */
export function testTask(id: string, init: Init<MessageInitShape<typeof TaskSchema>> = {}): Task {
  return create(TaskSchema, {
    id,
    serviceId: 's',
    slot: 1n,
    nodeId: 'a',
    spec: testSpec().task!,
    specVersion: { index: 1n },
    desiredState: TaskState.RUNNING,
    status: { state: TaskState.RUNNING },
    ...init,
  });
}
