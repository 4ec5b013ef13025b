import { nameOf, type PlannedSlot, type Service, type StoreSnapshot, type Task } from '../../../../api/index.js';
import type { ReadTransaction } from '../../../../store/index.js';

/** How services are changed. An update is also the creation, scaling or restart of one service. */
export type ChangeKind = 'deployment' | 'stack rollback' | 'update' | 'rollback';

/** A change of services as the checks see it: what runs now, and what will run. */
export interface Change {
  readonly kind: ChangeKind;
  /** Undefined for a service that is in no stack. */
  readonly stack: string | undefined;
  /** All services of the swarm. */
  readonly before: readonly Service[];
  readonly after: readonly Service[];
  /** Names of the services that the change declares, even if they stay as they are. */
  readonly written: ReadonlySet<string>;
  /** For all objects except services. It has the networks, secrets and configs that the change creates. */
  readonly tx: ReadTransaction;
  /** The nodes, the records of volumes and the tasks of the written services, as they are before the change. */
  readonly facts: Pick<StoreSnapshot, 'resources' | 'tasks' | 'nodes'>;
  /** Where the scheduler would put the new tasks, by the name of their service. */
  readonly forecasts: ReadonlyMap<string, Forecast>;
}

interface Forecast {
  readonly slots: readonly PlannedSlot[];
  /** Tasks that have no node in `slots`, but find one when the other services have been changed too. */
  readonly placedLate: number;
}

/** A problem that a check has found. */
export interface Problem {
  /** The name of the service that it is about. */
  readonly service: string;
  /** What would happen, and the remedy. It names the service, and quotes no value. */
  readonly text: string;
  /** Whether the change is sure to fail. Only then may it be refused. */
  readonly isCertain?: boolean;
  /** How many running tasks would stop without a replacement. */
  readonly stranded?: number;
}

/** A service that a change declares, before and after it. */
export interface WrittenService {
  readonly name: string;
  /** Undefined for a new service. */
  readonly old: Service | undefined;
  readonly next: Service;
}

export function writtenServices({
  before,
  after,
  written,
}: Pick<Change, 'before' | 'after' | 'written'>): readonly WrittenService[] {
  return after
    .filter((service) => written.has(nameOf(service)))
    .map((next) => ({ name: nameOf(next), old: before.find(({ id }) => id === next.id), next }));
}

/**
 * Combines the planned slots of each service with its tasks that were placed late.
 * @param late the tasks that find a node once all services are changed.
 */
export function forecastsOf(
  slots: ReadonlyMap<string, readonly PlannedSlot[]>,
  late: readonly Task[],
): Change['forecasts'] {
  const lateByService = Map.groupBy(late, ({ serviceAnnotations }) => serviceAnnotations?.name);
  return new Map(
    [...slots].map(([name, own]) => [name, { slots: own, placedLate: lateByService.get(name)?.length ?? 0 }]),
  );
}

export function isRollback(kind: ChangeKind): boolean {
  return kind === 'stack rollback' || kind === 'rollback';
}
