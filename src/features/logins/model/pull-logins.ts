import {
  ContainerSpec_PullOptionsSchema,
  create,
  isLoginFor,
  isRunnable,
  loginOf,
  withTaskPullOptions,
  TaskState,
  taskState,
  type ContainerSpec,
  type Node,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { cached, containBug, type Supervisor } from '../../../base/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import type { ReadTransaction } from '../../../store/index.js';
import { scratchIn, withScratch } from '../../backups/model/pipe.js';
import { registryAuthOf, type RegistryCredentials } from './registry-auth.js';
import { loginAt, type StoredLogin } from './registry-logins.js';
import { prefixesOf } from './registry-prefix.js';

export interface CredentialSource {
  /** A promise means: ask again when it resolves. */
  credentialsOf(login: StoredLogin): RegistryCredentials | Promise<void> | undefined;
}

/** Tasks of one version of a service share their spec. */
const imagePrefixes = cached(({ image }: ContainerSpec) => prefixesOf(image));

/**
 * Adds the swarm's registry logins to the tasks of one node, and withholds a task's own login if that is for another
 * registry. A stock leader stores such tasks, and a stock node sends any login that it has.
 *
 * Agents interrupt their work on a task whenever it changes, and a stock agent then stops waiting for its health. So a
 * started task must never differ from the stored one, whatever the token or the leader. The copy with the login
 * therefore has the desired state READY. Once the image is there, the stored task replaces the copy and starts.
 */
export class PullLogins {
  /** Tasks that the node has as such a copy. */
  readonly #lent = new Set<string>();

  /** @param recheck is called when a task that had to wait can be sent. */
  constructor(
    private readonly source: CredentialSource,
    private readonly recheck: (taskId: string) => void,
    private readonly supervisor?: Supervisor,
  ) {}

  isOver(task: Task): boolean {
    return this.#lent.has(task.id) && !mayPull(task);
  }

  toSend(tx: ReadTransaction, task: Task, isKnown: boolean): Task | undefined {
    if (this.isOver(task)) this.forget(task.id);
    if (isKnown) return this.#lent.has(task.id) ? undefined : task;
    const spec = this.#withLogins(tx, task);
    if (spec instanceof Promise) {
      void spec.then(() => this.recheck(task.id));
      return undefined;
    }
    if (spec === undefined) return task;
    this.#lent.add(task.id);
    return { ...task, desiredState: TaskState.READY, spec };
  }

  awaited(tx: ReadTransaction, tasks: readonly Task[]): Promise<void> | undefined {
    return tasks.map((task) => this.#withLogins(tx, task)).find((answer) => answer instanceof Promise);
  }

  forget(taskId: string): void {
    this.#lent.delete(taskId);
  }

  /** Undefined if it needs none. A task that loads a dump also pulls the image of its database. */
  #withLogins(tx: ReadTransaction, task: Task): TaskSpec | Promise<void> | undefined {
    if (!mayPull(task)) return undefined;
    try {
      const own = this.#withLogin(tx, task.spec, task);
      const scratch = this.#withLogin(tx, scratchIn(task.spec), task);
      if (own instanceof Promise || scratch === undefined) return own;
      return scratch instanceof Promise ? scratch : withScratch(own ?? task.spec, scratch);
    } catch (error) {
      // Without a login, only this task can fail. An error would end the assignments of the whole node.
      containBug(this.supervisor, 'logins', error);
      return undefined;
    }
  }

  #withLogin(tx: ReadTransaction, spec: TaskSpec | undefined, task: Task): TaskSpec | Promise<void> | undefined {
    if (spec?.runtime.case !== 'container') return undefined;
    const container = spec.runtime.value;
    const login = loginAt(tx, imagePrefixes(container));
    const isLent = login !== undefined && !runsProcesses(tx.get('node', task.nodeId));
    const credentials = isLent ? this.source.credentialsOf(login) : undefined;
    if (credentials instanceof Promise) return credentials;
    if (credentials !== undefined) {
      const registryAuth = registryAuthOf(credentials, container.image);
      return withTaskPullOptions(spec, create(ContainerSpec_PullOptionsSchema, { registryAuth }));
    }
    const isOwn = isLoginFor(loginOf(spec), container.image, tx.get('service', task.serviceId));
    return isOwn ? undefined : withTaskPullOptions(spec, undefined);
  }
}

/** Whether the node is known to run tasks as processes. Stock nodes do not report it. */
function runsProcesses(node: Node | undefined): boolean {
  return node !== undefined && runsSwarmd(node) && !hasAbility(node, CONTAINERS_ABILITY);
}

function mayPull(task: Task): boolean {
  const state = taskState(task);
  return state >= TaskState.ASSIGNED && state < TaskState.READY && isRunnable(task);
}
