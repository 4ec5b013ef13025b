import { create } from '@bufbuild/protobuf';
import { expect } from 'vitest';

import { NodeStatus_State, ServiceSpecSchema, TaskState, taskState, type Task } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { PRESENT, type SimMachine, type StartOptions } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { Acknowledged } from '../rules/acknowledged.js';
import { GroupRules } from '../rules/group-rules.js';
import { QuorumOperator } from './quorum-operator.js';
import { groupStates, quorumProblems } from './quorum-settled.js';
import { unsettled } from '../harness/settled.js';
import { TaskRules } from '../rules/task-rules.js';

const CALL = { signal: NEVER };

/** Managers and workers with a running service. All rules are checked. */
export class QuorumWorld {
  readonly acknowledged = new Acknowledged();
  readonly cluster: SimCluster;
  readonly rules = new GroupRules();
  readonly operator: QuorumOperator;
  managers: SimMachine[] = [];

  constructor(seed: number, program = PRESENT) {
    this.cluster = new SimCluster({
      seed,
      watchers: (cluster) => [
        this.acknowledged,
        new TaskRules({
          clock: cluster.clock,
          wasGiven: (nodeId, taskId) => cluster.machineOf(nodeId)?.given.has(taskId),
        }),
      ],
    });
    this.cluster.program = program;
    this.operator = new QuorumOperator(this.cluster, () => this.cluster.leader);
  }

  async begin(managers: number, workers: number, options: StartOptions = {}): Promise<this> {
    const { cluster } = this;
    const first = cluster.addManager(options);
    await cluster.wait(first.life?.node.ready ?? Promise.resolve());
    this.managers = [first];
    for (let i = 1; i < managers; i++) {
      const machine = cluster.addPeerManager(options);
      await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
      this.managers.push(machine);
    }
    for (let i = 0; i < workers; i++) cluster.addWorker();
    await this.settle();
    return this;
  }

  async createService(replicas: number): Promise<void> {
    await this.storeService(replicas);
    await this.settle();
  }

  async storeService(replicas: number): Promise<void> {
    const spec = create(ServiceSpecSchema, {
      annotations: { name: 'web' },
      task: { runtime: { case: 'container', value: { image: 'image' } } },
      mode: { case: 'replicated', value: { replicas: BigInt(replicas) } },
    });
    const { service } = await this.cluster.wait(this.cluster.control().createService({ spec }, CALL));
    if (service !== undefined) this.acknowledged.stored(service);
  }

  tasks(): readonly Task[] {
    return this.cluster.view((tx) => tx.find('task', by.all()));
  }

  running(): readonly string[] {
    return this.tasks()
      .filter((task) => taskState(task) === TaskState.RUNNING && task.desiredState === TaskState.RUNNING)
      .map(({ id }) => id)
      .toSorted();
  }

  /** The leader and the other managers. */
  leaderAndOthers(): readonly [SimMachine, readonly SimMachine[]] {
    const { leader } = this.cluster;
    if (leader === undefined) throw new Error('nobody leads');
    return [leader, this.managers.filter((machine) => machine !== leader)];
  }

  async step(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 250) {
      await this.cluster.step(Math.min(left, 250));
      this.rules.check(this.cluster.machines.values(), this.cluster.leader, this.cluster.clock.monotonicMs());
    }
  }

  /** Virtual time in milliseconds until the condition holds. */
  async timeUntil(condition: () => boolean, limitMs: number, what: string): Promise<number> {
    const beganMs = this.cluster.clock.monotonicMs();
    await this.cluster.until(condition, limitMs, what);
    return this.cluster.clock.monotonicMs() - beganMs;
  }

  async settle(): Promise<void> {
    let problems: readonly string[] = [];
    for (let i = 0; i < 240; i++) {
      await this.step(500);
      problems = [...quorumProblems(this.cluster), ...(await unsettled(this.cluster, () => true))];
      if (problems.length === 0) return;
    }
    expect([...problems, ...groupStates(this.cluster)]).toEqual([]);
  }

  stateOf(nodeId: string): string {
    const node = this.cluster.view((tx) => tx.get('node', nodeId));
    return NodeStatus_State[node?.status?.state ?? NodeStatus_State.UNKNOWN] ?? '';
  }
}
