import { NAMESPACE_LABEL, nameOf, valueMask, type Deployment, type Service } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';

type Mask = (text: string) => string;

/**
 * Masks the values of a stack's variables in the errors and logs of its tasks. Plans hide these values too, because all
 * of this ends up in the logs of CI jobs.
 */
export class HiddenValues {
  /**
   * The services seen so far, by id and version. A failed change is often rolled back, and its specs are gone, before
   * its errors are shown.
   */
  readonly #services = new Map<string, Service>();
  readonly #seenTexts = new Set<string>();
  #stored: readonly string[] | undefined;

  /** @param stack undefined for a service outside all stacks. */
  constructor(private readonly stack: string | undefined) {}

  /** A mask for the texts of these services, and of those that were seen before. */
  async #maskOf(connection: Connection, services: readonly Service[]): Promise<Mask> {
    if (connection.showsValues) return (text) => text;
    for (const service of services) this.#services.set(`${service.id} ${service.specVersion?.index}`, service);
    const all = [...this.#services.values()];
    this.#stored ??= await this.#readStored(connection);
    const taskSpecs = all.flatMap(({ spec, previousSpec }) => [spec?.task ?? [], previousSpec?.task ?? []].flat());
    return valueMask(all, taskSpecs, { values: this.#stored, names: all.map(nameOf) });
  }

  async reasons(connection: Connection, service: Service, reasons: readonly string[]): Promise<readonly string[]> {
    return reasons.length === 0 ? [] : reasons.map(await this.#maskOf(connection, [service]));
  }

  async lines(connection: Connection, lines: readonly string[]): Promise<string[]> {
    return lines.length === 0 ? [] : lines.map(await this.maskOfStack(connection));
  }

  async maskOfStack(connection: Connection): Promise<Mask> {
    const filters = { labels: { [NAMESPACE_LABEL]: this.stack ?? '' } };
    const list = () => connection.control.listServices({ filters }, connection.call);
    return this.#maskOf(connection, connection.showsValues ? [] : (await withRetries(connection, list)).services);
  }

  /** The record without values. It reads the services again only for a reason that is new. */
  async deployment(connection: Connection, deployment: Deployment): Promise<Deployment> {
    // A reason that equals the leader's masked one contains no value.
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

  /** Reads the stack's stored variables. A user who may not read them gets masked errors from the manager anyway. */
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
