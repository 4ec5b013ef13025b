import { create } from '@bufbuild/protobuf';

import {
  AnnotationsSchema,
  NodeSchema,
  NodeSpec_Availability,
  NodeStatus_State,
  ServiceSchema,
  taskState,
  TaskState,
  TaskStatusSchema,
  timestampFromMs,
  UpdateConfig_UpdateOrder,
  type Node,
  type NodeSpec,
  type Service,
  type Task,
} from '../../../api/index.js';
import { SILENT_LOGGER, type Component } from '../../../base/index.js';
import { replicatedOrchestrator } from '../../../manager/orchestrator/replicated-orchestrator.js';
import { Scheduler } from '../../../manager/scheduler/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { DRAIN_LABEL, PREVIEW_LABEL } from '../../../specs/labels.js';
import { by, deepFreeze, MemoryStore } from '../../../store/index.js';
import { Rebalancer } from './rebalancer.js';

/** Changes to the default test service, which has two replicas. */
export interface ServiceInit {
  readonly replicas?: number;
  readonly startFirst?: boolean;
  readonly parallelism?: number;
  readonly labels?: Readonly<Record<string, string>>;
  readonly spread?: string;
  readonly memoryBytes?: number;
  readonly isPreview?: boolean;
}

/** The real orchestrator, scheduler and rebalancer, with agents that move each task by one step at a time. */
export class World implements AsyncDisposable {
  readonly clock = new SimClock();
  readonly store = new MemoryStore({}, { clock: this.clock });
  rebalancer: Rebalancer;
  scheduler: Scheduler;
  /** Whether a task that could start runs, waits or fails. By default, it runs. */
  canRun: (task: Task) => boolean | 'fail' = () => true;
  /** Whether agents bring a task to READY. */
  prepares: (task: Task) => boolean = () => true;
  /** Called with all tasks after every step. */
  watch: (tasks: readonly Task[]) => void = () => undefined;
  readonly #random = new SeededRandom(7);
  #abort = new AbortController();
  #running: Promise<unknown>[] = [];

  constructor() {
    [this.scheduler, this.rebalancer] = this.#start();
  }

  /** Starts new components, as if another manager had become the leader. */
  async changeLeader(): Promise<void> {
    await this.#stop();
    this.#abort = new AbortController();
    [this.scheduler, this.rebalancer] = this.#start();
    await this.settle();
  }

  #start(): [Scheduler, Rebalancer] {
    const deps = { store: this.store, clock: this.clock, random: this.#random, log: SILENT_LOGGER };
    const scheduler = new Scheduler(deps);
    const rebalancer = new Rebalancer({ ...deps, placement: scheduler });
    const components: readonly Component[] = [replicatedOrchestrator(deps), scheduler, rebalancer];
    this.#running = components.map((component) => component.run(this.#abort.signal));
    return [scheduler, rebalancer];
  }

  async #stop(): Promise<void> {
    this.#abort.abort(new Error('the leader has changed'));
    await Promise.all(this.#running);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
  }

  async node(id: string, labels: Readonly<Record<string, string>> = {}, memoryBytes = 100): Promise<void> {
    const node = create(NodeSchema, {
      id,
      status: { state: NodeStatus_State.READY },
      spec: { annotations: { labels: { ...labels } } },
      description: {
        hostname: `host-${id}`,
        engine: { labels: abilityLabels([PROTOCOL_LEVEL]) },
        resources: { memoryBytes: BigInt(memoryBytes) },
      },
    });
    await this.store.update((tx) => tx.create('node', deepFreeze(node)));
    await this.settle();
  }

  async changeNode(id: string, change: (spec: NodeSpec) => NodeSpec): Promise<void> {
    await this.store.update((tx) => {
      const node = tx.get('node', id) as Node;
      tx.update('node', { ...node, spec: change(node.spec as NodeSpec) });
    });
    await this.settle();
  }

  async nodeState(id: string, state: NodeStatus_State): Promise<void> {
    await this.store.update((tx) => {
      const node = tx.get('node', id) as Node;
      tx.update('node', { ...node, status: create(NodeSchema, { status: { state } }).status });
    });
    await this.settle();
  }

  /** Requests a safe drain of a node, or cancels it when `wanted` is false. */
  async drain(id: string, wanted = true): Promise<void> {
    await this.changeNode(id, (spec) => ({
      ...spec,
      availability: wanted ? NodeSpec_Availability.PAUSE : NodeSpec_Availability.ACTIVE,
      annotations: create(AnnotationsSchema, { labels: wanted ? { [DRAIN_LABEL]: 'true' } : {} }),
    }));
  }

  availability(id: string): string {
    const node = this.store.view((tx) => tx.get('node', id));
    return NodeSpec_Availability[node?.spec?.availability ?? 0] ?? '';
  }

  async service(id: string, init: ServiceInit = {}): Promise<void> {
    const order = init.startFirst === true ? UpdateConfig_UpdateOrder.START_FIRST : UpdateConfig_UpdateOrder.STOP_FIRST;
    const service = create(ServiceSchema, {
      id,
      specVersion: {},
      spec: {
        annotations: { name: id, labels: { ...init.labels } },
        mode: { case: 'replicated', value: { replicas: BigInt(init.replicas ?? 2) } },
        update: { order, parallelism: BigInt(init.parallelism ?? 1) },
        task: {
          runtime: {
            case: 'container',
            value: { image: 'i', labels: init.isPreview ? { [PREVIEW_LABEL]: 'true' } : {} },
          },
          resources: { reservations: { memoryBytes: BigInt(init.memoryBytes ?? 0) } },
          placement: {
            preferences:
              init.spread === undefined
                ? []
                : [{ Preference: { case: 'spread', value: { spreadDescriptor: init.spread } } }],
          },
        },
      },
    });
    await this.store.update((tx) => tx.create('service', deepFreeze(service)));
    await this.settle();
  }

  async changeService(id: string, change: (service: Service) => Service): Promise<void> {
    await this.store.update((tx) => tx.update('service', change(tx.get('service', id) as Service)));
    await this.settle();
  }

  tasks(): readonly Task[] {
    return this.store.view((tx) => tx.find('task', by.all()));
  }

  /** Nodes on which the service's wanted tasks run, sorted. */
  where(serviceId: string): readonly string[] {
    return this.running(serviceId)
      .map((task) => task.nodeId)
      .sort();
  }

  running(serviceId: string): readonly Task[] {
    return this.tasks().filter(
      (task) =>
        task.serviceId === serviceId &&
        task.desiredState === TaskState.RUNNING &&
        taskState(task) === TaskState.RUNNING,
    );
  }

  /** Runs all components and agents, without advancing the clock, until nothing changes any more. */
  async settle(): Promise<void> {
    for (let round = 0; round < 2000; round += 1) {
      await this.clock.settle();
      this.watch(this.tasks());
      const steps = this.tasks().flatMap((task) => {
        const next = this.#next(task);
        return next === undefined ? [] : [{ task, next }];
      });
      if (steps.length === 0) return;
      for (const { task, next } of steps) {
        await this.store.update((tx) => {
          const present = tx.get('task', task.id);
          const status = create(TaskStatusSchema, { state: next, timestamp: timestampFromMs(this.clock.nowMs()) });
          if (present !== undefined) tx.update('task', { ...present, status });
        });
        this.watch(this.tasks());
      }
    }
    throw new Error('the cluster does not settle');
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 1000) {
      await this.clock.advance(1000);
      await this.settle();
    }
  }

  #next(task: Task): TaskState | undefined {
    const state = taskState(task);
    if (state > TaskState.RUNNING || state === TaskState.PENDING) return undefined;
    // A node that is down reports nothing about its tasks.
    if (this.store.view((tx) => tx.get('node', task.nodeId))?.status?.state === NodeStatus_State.DOWN) return undefined;
    if (task.desiredState > TaskState.COMPLETE) return TaskState.SHUTDOWN;
    if (state === TaskState.NEW) return TaskState.PENDING;
    if (state === TaskState.ASSIGNED) return this.prepares(task) ? TaskState.READY : undefined;
    if (state !== TaskState.READY || task.desiredState < TaskState.RUNNING) return undefined;
    const can = this.canRun(task);
    if (can === 'fail') return TaskState.FAILED;
    return can ? TaskState.RUNNING : undefined;
  }
}
