import { NAMESPACE_LABEL, nameOf, valueMask, type Deployment, type Service, type Task } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';

type Mask = (text: string) => string;

/**
 * Masks the values of a stack's variables in the errors and logs of its tasks, because the command's output often ends
 * up in the logs of CI jobs. Nothing is masked if the connection has `showsValues` set.
 */
export class HiddenValues {
  /**
   * Every version of a service that was read so far, by id and spec version. Old versions are kept because a failed
   * change is often rolled back before its errors are shown, and the swarm then no longer has the values to mask.
   */
  readonly #services = new Map<string, Service>();
  /** The reasons in deployment records for which the services have been read already. */
  readonly #seenTexts = new Set<string>();
  /** The values of the variables that the swarm stores for the stack. They are read once. */
  #stored: readonly string[] | undefined;
  /** The mask for the services that were read so far. A command that waits asks for it several times a second. */
  #mask: Mask | undefined;

  /** @param stack the stack's name, or undefined for a service that is in no stack. */
  constructor(private readonly stack: string | undefined) {}

  /**
   * Returns a function that masks the stored variables, and the values in these services and in all that were read
   * before.
   */
  async #maskOf(connection: Connection, services: readonly Service[]): Promise<Mask> {
    if (connection.showsValues) return (text) => text;
    this.#stored ??= await this.#readStored(connection);
    for (const service of services) {
      const key = `${service.id} ${service.specVersion?.index}`;
      const known = this.#services.get(key);
      if (known === undefined || known.meta?.version?.index !== service.meta?.version?.index) this.#mask = undefined;
      this.#services.set(key, service);
    }
    return (this.#mask ??= this.#newMask(this.#stored));
  }

  #newMask(stored: readonly string[]): Mask {
    const all = [...this.#services.values()];
    const taskSpecs = all.flatMap(({ spec, previousSpec }) => [spec?.task ?? [], previousSpec?.task ?? []].flat());
    return valueMask(all, taskSpecs, { values: stored, names: all.map(nameOf) });
  }

  /** Masks the texts that say why the tasks of a service do not run. */
  async reasons(connection: Connection, service: Service, reasons: readonly string[]): Promise<readonly string[]> {
    return reasons.length === 0 ? [] : reasons.map(await this.#maskOf(connection, [service]));
  }

  /** Masks the errors of tasks. An old task may have values that its service no longer has. */
  async tasks(connection: Connection, services: readonly Service[], tasks: readonly Task[]): Promise<readonly Task[]> {
    if (connection.showsValues || !tasks.some(({ status }) => status?.err)) return tasks;
    const mask = await this.#maskOf(connection, services);
    const names = services.map(nameOf);
    return tasks.map((task) => {
      if (!task.status?.err) return task;
      const ownMask = valueMask(task, task.spec === undefined ? [] : [task.spec], { names });
      return { ...task, status: { ...task.status, err: ownMask(mask(task.status.err)) } };
    });
  }

  /** Masks lines of a task's log. */
  async lines(connection: Connection, lines: readonly string[]): Promise<string[]> {
    return lines.length === 0 ? [] : lines.map(await this.maskOfStack(connection));
  }

  /** Reads the stack's services, and returns a function that masks their values in any text. */
  async maskOfStack(connection: Connection): Promise<Mask> {
    const filters = { labels: { [NAMESPACE_LABEL]: this.stack ?? '' } };
    const list = () => connection.control.listServices({ filters }, connection.call);
    return this.#maskOf(connection, connection.showsValues ? [] : (await withRetries(connection, list)).services);
  }

  /** Masks the reasons in a deployment's record. The services are read again only when a new reason appears. */
  async deployment(connection: Connection, deployment: Deployment): Promise<Deployment> {
    // The leader also stores each reason in masked form. If both forms are equal, the reason contains nothing to mask.
    const quotingTasks = deployment.services.filter(
      ({ reason, maskedReason }) => reason !== '' && reason !== maskedReason,
    );
    if (quotingTasks.length === 0) return deployment;
    const isNew = quotingTasks.some(({ reason }) => !this.#seenTexts.has(reason));
    for (const { reason } of quotingTasks) this.#seenTexts.add(reason);
    const mask = await (isNew ? this.maskOfStack(connection) : this.#maskOf(connection, []));
    const knownIds = new Set([...this.#services.values()].map(({ id }) => id));
    let { reason: verdict } = deployment;
    const services = deployment.services.map((entry) => {
      if (!quotingTasks.includes(entry)) return entry;
      const isServiceGone = !knownIds.has(entry.serviceId) && entry.maskedReason !== '' && !connection.showsValues;
      const reason = mask(isServiceGone ? entry.maskedReason : entry.reason);
      verdict = verdict.replaceAll(entry.reason, () => reason);
      return { ...entry, reason };
    });
    return { ...deployment, reason: verdict, services };
  }

  /**
   * Reads the values of the stack's stored variables. Returns none if the user may not read them: the manager already
   * masks the errors that it sends to such a user.
   */
  async #readStored(connection: Connection): Promise<readonly string[]> {
    const { stack } = this;
    if (stack === undefined) return [];
    const read = () => connection.variables.readVariables({ stack }, connection.call);
    const answer = await withRetries(connection, read).catch((error: unknown) =>
      isSwarmError(error, Code.PERMISSION_DENIED) ? undefined : unlessUnknown(error),
    );
    return answer?.variables.map(({ value }) => value) ?? [];
  }
}
