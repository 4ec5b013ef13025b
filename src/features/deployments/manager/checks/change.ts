import {
  nameOf,
  stackOf,
  type DataRecord,
  type DataLoss,
  type PlannedSlot,
  type Service,
  type StoreSnapshot,
  type Task,
} from '../../../../api/index.js';
import { cached, compareTexts } from '../../../../base/index.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { dataRecordIn, dataResourcesOf, localVolumesOf } from '../../../data/model/index.js';
import { filesOf, neighboursOf } from './neighbours.js';

/**
 * How services are changed. `update` and `rollback` are about one service. `update` includes creating, scaling and
 * restarting it.
 */
export type ChangeKind = 'deployment' | 'stack rollback' | 'update' | 'rollback';

/** A change of services as the checks see it: what runs now, and what will run. */
export interface Change {
  readonly kind: ChangeKind;
  /** Whether the swarm makes the change by itself. */
  readonly isAutomatic?: boolean;
  /** The stack whose services change. Undefined if the change is about a service that is in no stack. */
  readonly stack: string | undefined;
  /** The services that change and their `neighbours.ts`, before and after the change. No check reads all services. */
  readonly before: readonly Service[];
  readonly after: readonly Service[];
  /** Names of the services that the change declares, even if they stay as they are. */
  readonly written: ReadonlySet<string>;
  /**
   * For reading all objects except services. It already has the networks, secrets and configs that the change creates.
   */
  readonly tx: ReadTransaction;
  /**
   * The nodes, and the tasks and the records of the volumes of the services that the change is about, as they are before
   * the change.
   */
  readonly facts: Pick<StoreSnapshot, 'resources' | 'tasks' | 'nodes'>;
  /** The time of a deployment. The checks of other changes need none. */
  readonly nowMs?: number;
  /** Where the scheduler would put the new tasks, by the name of their service. */
  readonly forecasts: ReadonlyMap<string, Forecast>;
}

/** The scheduler's prediction for the new tasks of one service. */
interface Forecast {
  readonly slots: readonly PlannedSlot[];
  /** The number of tasks that have no node in `slots`, but find one once the other services have been changed too. */
  readonly placedLate: number;
}

/** A problem that a check has found. */
export interface Problem {
  /** The name of the service that has the problem. */
  readonly service: string;
  /** What would happen, and how to avoid it. The text names the service, and never contains the value of a variable. */
  readonly text: string;
  /** Whether the problem is certain to occur. A problem that is not certain gives only a warning. */
  readonly isCertain?: boolean;
  /** How many running tasks would stop without a replacement. */
  readonly stranded?: number;
  /** What the change loses. `text` is then the text of this loss. `checkChange` adds its id. */
  readonly loss?: DataLoss;
}

/** A service that a change declares, before and after it. */
export interface WrittenService {
  readonly name: string;
  /** The service before the change. Undefined if it is new. */
  readonly old: Service | undefined;
  readonly next: Service;
}

/** The change that would write these services into the store. It has no forecasts. */
export function changeTo(
  tx: ReadTransaction,
  kind: ChangeKind,
  stack: string | undefined,
  services: readonly Service[],
): Change {
  const written = new Set(services.map(nameOf));
  const replaced = services.flatMap((service) =>
    [...tx.find('service', by.name(nameOf(service))), tx.get('service', service.id) ?? []].flat(),
  );
  const touched = [...new Set(replaced), ...services];
  const before = [...new Set([...replaced, ...neighboursOf(tx, stack, touched)])].sort((a, b) =>
    compareTexts(a.id, b.id),
  );
  const after = [...before.filter((service) => !written.has(nameOf(service))), ...services];
  const facts = {
    resources: [...dataResourcesOf(tx, touched.flatMap(filesOf))],
    tasks: services.flatMap(({ id }) => tx.find('task', by.service(id))),
    nodes: [...tx.find('node', by.all())],
  };
  return { kind, stack, before, after, written, tx, facts, forecasts: new Map() };
}

/**
 * The change of a stack that has been rehearsed. It has no forecasts.
 * @param tx the copy of the swarm after the change.
 */
export function changeFrom(
  swarm: StoreSnapshot,
  tx: ReadTransaction,
  { kind, stack, written }: Pick<Change, 'kind' | 'written'> & { readonly stack: string },
): Change {
  const isOwn = (service: Service): boolean => stackOf(service.spec) === stack || written.has(nameOf(service));
  const all = tx.find('service', by.all());
  const touched = [...swarm.services.filter(isOwn), ...all.filter(isOwn)];
  const ids = new Set([...touched, ...neighboursOf(tx, stack, touched)].map(({ id }) => id));
  const isNear = ({ id }: Service): boolean => ids.has(id);
  const recordIds = new Set(dataResourcesOf(tx, touched.flatMap(filesOf)).map(({ id }) => id));
  const facts = {
    resources: swarm.resources.filter(({ id }) => recordIds.has(id)),
    tasks: swarm.tasks.filter((task) => ids.has(task.serviceId) || localVolumesOf(task).length > 0),
    nodes: swarm.nodes,
  };
  return {
    kind,
    stack,
    before: swarm.services.filter(isNear),
    after: all.filter(isNear),
    written,
    tx,
    facts,
    forecasts: new Map(),
  };
}

/** Pairs each service that the change declares with its version before the change. */
export const writtenServices = cached(
  ({ before, after, written }: Pick<Change, 'before' | 'after' | 'written'>): readonly WrittenService[] => {
    const byId = new Map(before.map((service) => [service.id, service]));
    return after
      .filter((service) => written.has(nameOf(service)))
      .map((next) => ({ name: nameOf(next), old: byId.get(next.id), next }));
  },
);

/** The records of the volumes of the services that the change is about, sorted by volume. */
export function touchedRecords({ facts }: Change): readonly DataRecord[] {
  return facts.resources.map(dataRecordIn).sort((a, b) => compareTexts(a.volume, b.volume));
}

/**
 * Builds the forecast of each service from its planned slots and from the number of its tasks in `late`.
 * @param late the tasks that found a node only after all services were changed.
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

export function problemWith(service: string, loss: DataLoss): Problem {
  return { service, text: loss.text, loss };
}
