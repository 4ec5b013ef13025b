import { Control, isDown, isOnNode, type Task } from '../../../api/index.js';
import { Code, isSwarmError, pollUntil, refusal, type Clock } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { by, type ReadTransaction, type Store } from '../../../store/index.js';
import { isTaskOfStack, objectsOfStack, STACK_TABLES, type StackTable } from '../model/index.js';

/**
 * The wait for tasks to stop. Its period adds to the outage of a failed takeover. After the timeout, the caller reports
 * the wait and repeats it.
 */
const TASKS_WAIT = { periodMs: 100, timeoutMs: 60_000 };

export interface StackRemovalOptions {
  readonly stack: string;
  /** Checked before each step. Once it is false, nothing more is removed. */
  readonly isWanted: (tx: ReadTransaction) => boolean;
  /** The tasks on this node are awaited even while it is down. Other nodes stop theirs when they are back. */
  readonly awaitedNodeId?: string;
  /** Secrets, configs and networks that stay. */
  readonly keptIds?: readonly string[];
}

export interface StackRemovalDeps {
  readonly store: Store;
  readonly clock: Clock;
  /** Opens a channel to this manager's own services, so that their checks apply. */
  readonly connect: () => RpcChannel;
}

/**
 * How the leader removes a stack: `removeServices`, and then `removeOtherObjects`. It deletes no volumes. Each step reads
 * what is left, so any leader can repeat it.
 */
export class StackRemoval {
  /** The messages of the steps that were refused. */
  readonly problems: string[] = [];
  readonly channel: RpcChannel;

  constructor(
    private readonly options: StackRemovalOptions,
    private readonly deps: StackRemovalDeps,
    private readonly signal: AbortSignal,
  ) {
    this.channel = deps.connect();
  }

  /** Returns once no task of the stack can write any more, and throws otherwise. */
  async removeServices(): Promise<void> {
    const { clock } = this.deps;
    await this.#removeAll('service');
    if (this.problems[0] !== undefined) throw refusal(this.problems[0]);
    const haveEnded = async () => this.list((tx) => stoppingTasks(tx, this.options)).length === 0 || undefined;
    if (await pollUntil(haveEnded, { clock, signal: this.signal, ...TASKS_WAIT })) return;
    throw refusal(`tasks of ${this.options.stack} have not stopped yet`);
  }

  /**
   * Removes the secrets, configs and networks. One that a service outside the stack uses stays, and is listed in
   * `problems`.
   */
  async removeOtherObjects(): Promise<void> {
    for (const table of STACK_TABLES) if (table !== 'service') await this.#removeAll(table);
  }

  /** Finds nothing once the removal is no longer wanted. */
  list<T>(find: (tx: ReadTransaction) => readonly T[]): readonly T[] {
    return this.deps.store.view((tx) => (this.options.isWanted(tx) ? find(tx) : []));
  }

  /** Runs a step if the removal is still wanted. A refusal is noted, and does not keep other steps from their work. */
  async attempt<T>(step: () => Promise<T>): Promise<T | undefined> {
    try {
      return this.deps.store.view(this.options.isWanted) ? await step() : undefined;
    } catch (error) {
      if (!isSwarmError(error) || this.signal.aborted) throw error;
      if (error.code !== Code.NOT_FOUND) this.problems.push(error.message);
      return undefined;
    }
  }

  /** The Control service removes the runs of a cron job and the one-off commands of a service along with it. */
  async #removeAll(table: StackTable): Promise<void> {
    const { stack, keptIds = [] } = this.options;
    const control = createClient(Control, this.channel);
    const call = { signal: this.signal };
    const remove: Record<StackTable, (id: string) => Promise<unknown>> = {
      service: (serviceId) => control.removeService({ serviceId }, call),
      secret: (secretId) => control.removeSecret({ secretId }, call),
      config: (configId) => control.removeConfig({ configId }, call),
      network: (networkId) => control.removeNetwork({ networkId }, call),
    };
    for (const { id } of this.list((tx) => objectsOfStack(tx, table, stack)))
      if (!keptIds.includes(id)) await this.attempt(() => remove[table](id));
  }
}

function stoppingTasks(tx: ReadTransaction, { stack, awaitedNodeId }: StackRemovalOptions): readonly Task[] {
  const services = tx.find('service', by.all());
  return tx.find('task', by.all()).filter((task) => {
    if (!isOnNode(task) || !isTaskOfStack(stack, task, services)) return false;
    const node = tx.get('node', task.nodeId);
    return node !== undefined && (node.id === awaitedNodeId || !isDown(node));
  });
}
