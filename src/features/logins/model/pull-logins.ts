import {
  ContainerSpec_PullOptionsSchema,
  create,
  isRunnable,
  TaskState,
  taskState,
  type ContainerSpec,
  type Node,
  type Task,
} from '../../../api/index.js';
import { CONTAINERS_ABILITY, hasAbility, LABELS_ABILITY } from '../../../specs/abilities.js';
import type { ReadTransaction } from '../../../store/index.js';
import { registryAuthOf, type RegistryCredentials } from './registry-auth.js';
import { loginAt, type StoredLogin } from './registry-logins.js';
import { prefixesOf } from './registry-prefix.js';

export interface CredentialSource {
  /** A promise means: ask again when it resolves. */
  credentialsOf(login: StoredLogin): RegistryCredentials | Promise<void> | undefined;
}

/** Tasks of one version of a service share their spec. */
const PREFIXES = new WeakMap<ContainerSpec, readonly string[]>();

/**
 * Lends the swarm's registry logins to the tasks of one node.
 *
 * Agents interrupt what they do with a task whenever it changes, and a stock agent then stops waiting for its health. So
 * a started task must never differ from the stored one, whatever the token or the leader. The copy with the login
 * therefore has the desired state READY. Once the image is there, the stored task replaces the copy and starts.
 */
export class PullLogins {
  /** Tasks that the node has as such a copy. */
  readonly #lent = new Set<string>();

  /** @param lookAgain is called when a task that had to wait can be sent. */
  constructor(
    private readonly source: CredentialSource,
    private readonly lookAgain: (taskId: string) => void,
  ) {}

  /** Whether the node must now get the stored task in place of the copy. */
  isOver(task: Task): boolean {
    return this.#lent.has(task.id) && !mayPull(task);
  }

  /** What to send for a task; undefined for nothing now. */
  toSend(tx: ReadTransaction, task: Task, isKnown: boolean): Task | undefined {
    if (this.isOver(task)) this.forget(task.id);
    if (isKnown) return this.#lent.has(task.id) ? undefined : task;
    const credentials = this.#credentialsFor(tx, task);
    if (credentials instanceof Promise) {
      void credentials.then(() => this.lookAgain(task.id));
      return undefined;
    }
    if (credentials === undefined || task.spec?.runtime.case !== 'container') return task;
    this.#lent.add(task.id);
    const container = task.spec.runtime.value;
    const pullOptions = create(ContainerSpec_PullOptionsSchema, {
      registryAuth: registryAuthOf(credentials, container.image),
    });
    const runtime = { ...task.spec.runtime, value: { ...container, pullOptions } };
    return { ...task, desiredState: TaskState.READY, spec: { ...task.spec, runtime } };
  }

  /** Something that one of these tasks would have to wait for. */
  awaited(tx: ReadTransaction, tasks: readonly Task[]): Promise<void> | undefined {
    return tasks.map((task) => this.#credentialsFor(tx, task)).find((answer) => answer instanceof Promise);
  }

  forget(taskId: string): void {
    this.#lent.delete(taskId);
  }

  #credentialsFor(tx: ReadTransaction, task: Task): ReturnType<CredentialSource['credentialsOf']> {
    if (task.spec?.runtime.case !== 'container' || !mayPull(task)) return undefined;
    const container = task.spec.runtime.value;
    if (!PREFIXES.has(container)) PREFIXES.set(container, prefixesOf(container.image));
    const login = loginAt(tx, PREFIXES.get(container) ?? []);
    if (login === undefined || runsProcesses(tx.get('node', task.nodeId))) return undefined;
    return this.source.credentialsOf(login);
  }
}

/** Stock and older nodes do not say so. */
function runsProcesses(node: Node | undefined): boolean {
  return node !== undefined && hasAbility(node, LABELS_ABILITY) && !hasAbility(node, CONTAINERS_ABILITY);
}

function mayPull(task: Task): boolean {
  const state = taskState(task);
  return state >= TaskState.ASSIGNED && state < TaskState.READY && isRunnable(task);
}
