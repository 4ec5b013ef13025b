import {
  msFromTimestamp,
  nameOf,
  stackOf,
  TaskState,
  taskState,
  UpdateStatus_UpdateState,
  type Service,
  type Task,
} from '../../../src/api/index.js';
import { sameBytes } from '../../../src/base/index.js';
import { rollbackChanges } from '../../../src/features/deployments/manager/index.js';
import { CRON_TIME_LABEL } from '../../../src/features/jobs/model/labels.js';
import { REVISION_KIND, sortedRevisions } from '../../../src/features/stacks/model/index.js';
import { automaticChange } from '../../../src/features/automation/model/index.js';
import type { SimController } from '../../../src/sim/executor.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';
import { CRON_OF_LABEL } from '../../../src/specs/labels.js';
import { sameTaskSpec } from '../../../src/specs/task-dirty.js';
import type { Objects, StoreEvent, TableName } from '../../../src/store/index.js';

/** Tables that the rules need. */
const TABLES = ['service', 'secret', 'config', 'resource', 'task'] as const satisfies readonly TableName[];

type Mirror = { readonly [T in (typeof TABLES)[number]]: Map<string, Objects[T]> };

/** The reason that each service gives for going back with its stack. */
const WENT_BACK = /^somebody took stack (\S+) back to revision (\d+)/;

/**
 * Checks the rules for automatic changes. A cron job runs only once for each time. The data behind a secret's id never
 * changes, and remains as long as a task needs it. A stack is always rolled back completely.
 */
export class AutomationRules implements StoreWatcher {
  /** Statistics that show whether the rules were tested. */
  readonly seen = { runs: 0, data: 0, rollbacks: 0, revisions: 0 };
  /** Number of updates by users that failed and were rolled back, as their services ask for. */
  failedUpdates = 0;
  /** The cron job of each run, by its name and time. */
  readonly #begun = new Map<string, string>();
  readonly #tables: Mirror = {
    service: new Map(),
    secret: new Map(),
    config: new Map(),
    resource: new Map(),
    task: new Map(),
  };
  /** Changes since the last commit. */
  #changes: StoreEvent[] = [];
  /** What a container got wrong. An agent would take an exception for a fault of the task. */
  #wrongData: Error | undefined;

  event(event: StoreEvent): void {
    if (this.#wrongData !== undefined) throw this.#wrongData;
    if (event.kind !== 'commit') {
      this.#changes.push(event);
      this.#mirror(event);
      return;
    }
    const changes = this.#changes;
    this.#changes = [];
    const before = new Map<string, Service>();
    for (const change of changes) {
      if (change.kind === 'create' && change.table === 'service') this.#checkRun(change.object);
      if (change.kind === 'create' && change.table === 'resource') this.#checkRevision(change.object);
      if (change.kind === 'update' && change.table === 'service' && change.object.spec !== change.oldObject.spec) {
        // A transaction may write a service twice. Nobody sees the spec in between.
        if (!before.has(change.object.id)) before.set(change.object.id, change.oldObject);
        this.#checkArrival(change.object);
      }
      if (change.kind === 'update' && change.table === 'service') {
        const { ROLLBACK_STARTED } = UpdateStatus_UpdateState;
        const [old, now] = [change.oldObject, change.object].map(({ updateStatus }) => updateStatus?.state);
        const wasByPerson = automaticChange(change.oldObject) === undefined;
        if (now === ROLLBACK_STARTED && old !== now && wasByPerson) this.failedUpdates++;
      }
      if (change.kind === 'remove' && change.table === 'service') this.#checkLeftOver(change.object);
      if (change.kind === 'remove' && (change.table === 'secret' || change.table === 'config')) {
        this.#checkUnused(change.object.id);
      }
      if (change.kind === 'update' && (change.table === 'secret' || change.table === 'config')) {
        const [before, after] = [change.oldObject.spec?.data, change.object.spec?.data];
        if (before !== undefined && after !== undefined && !sameBytes(before, after)) {
          throw new Error(`the data of ${change.table} ${change.object.id} changed`);
        }
      }
    }
    for (const [id, service] of before) checkSpecVersion(service, this.#tables.service.get(id) ?? service);
  }

  /** Checks the secrets that a node gives to a container. */
  container({ task, dependencies }: SimController): void {
    if (task.spec?.runtime.case !== 'container') return;
    for (const { secretId, secretName } of task.spec.runtime.value.secrets) {
      const given = dependencies.secret(secretId)?.spec?.data;
      const stored = this.#tables.secret.get(secretId)?.spec?.data;
      if (given === undefined || stored === undefined) continue;
      this.seen.data++;
      if (!sameBytes(given, stored)) this.#wrongData = new Error(`task ${task.id} has other data for ${secretName}`);
    }
  }

  #mirror(event: StoreEvent): void {
    if (event.kind === 'commit') return;
    const table = TABLES.find((name) => name === event.table);
    if (table === undefined) return;
    const objects: Map<string, Objects[TableName]> = this.#tables[table];
    if (event.kind === 'remove') objects.delete(event.object.id);
    else objects.set(event.object.id, event.object);
  }

  #checkRun(service: Service): void {
    const labels = service.spec?.annotations?.labels ?? {};
    const [of, time] = [labels[CRON_OF_LABEL], labels[CRON_TIME_LABEL]];
    if (of === undefined || time === undefined) return;
    this.seen.runs++;
    if (Number.isNaN(Date.parse(time))) return;
    const key = `${of} ${time}`;
    const job = [...this.#tables.service.values()].find((other) => nameOf(other) === of);
    const before = this.#begun.get(key);
    // The clock may have been set back before somebody made a new job of the same name.
    const isNewJob = before !== job?.id && (msFromTimestamp(job?.meta?.createdAt) ?? Infinity) <= Date.parse(time);
    if (before !== undefined && !isNewJob) throw new Error(`${key} began twice`);
    this.#begun.set(key, job?.id ?? '');
  }

  /** The runs of a cron job must be removed in the same transaction as its service. */
  #checkLeftOver(service: Service): void {
    const left = [...this.#tables.service.values()].find(
      ({ spec }) => spec?.annotations?.labels[CRON_OF_LABEL] === nameOf(service),
    );
    if (left !== undefined) throw new Error(`${nameOf(left)} outlived ${nameOf(service)}`);
  }

  #checkUnused(id: string): void {
    const user = [...this.#tables.task.values()].find((task) => isAlive(task) && idsOf(task).includes(id));
    if (user !== undefined) throw new Error(`${id} was removed, but task ${user.id} needs it`);
  }

  #checkRevision(resource: Objects['resource']): void {
    if (resource.kind !== REVISION_KIND) return;
    this.seen.revisions++;
    const stack = stackOf({ annotations: resource.annotations }) ?? '';
    const made = this.#revisions(stack).find((revision) => revision.resource.id === resource.id);
    if (made?.from === undefined) return;
    this.seen.rollbacks++;
    this.#checkWhole(stack, made.from);
  }

  /** When one service says that a user took its stack back, all others must have gone back in the same transaction. */
  #checkArrival(service: Service): void {
    const [, stack, number] = WENT_BACK.exec(automaticChange(service)?.reason ?? '') ?? [];
    if (stack !== undefined) this.#checkWhole(stack, Number(number));
  }

  #revisions(stack: string): ReturnType<typeof sortedRevisions> {
    return sortedRevisions([...this.#tables.resource.values()], stack);
  }

  #checkWhole(stack: string, wanted: number): void {
    const target = this.#revisions(stack).find(({ number }) => number === wanted);
    if (target === undefined) throw new Error(`stack ${stack} went back to revision ${wanted}, which is not there`);
    const services = [...this.#tables.service.values()].filter(({ spec }) => stackOf(spec) === stack);
    const { changed, created } = rollbackChanges(target, services);
    const missing = [...changed.map(({ now }) => now), ...created].map(nameOf);
    if (missing.length > 0) throw new Error(`stack ${stack} went back without ${missing.join(', ')}`);
  }
}

/** Tasks count as up to date if their spec has the version of the service's. */
function checkSpecVersion(before: Service, after: Service): void {
  if (before.specVersion?.index !== after.specVersion?.index || sameTaskSpec(before.spec?.task, after.spec?.task))
    return;
  throw new Error(`service ${nameOf(after)} has two specs with version ${after.specVersion?.index}`);
}

function isAlive(task: Task): boolean {
  return taskState(task) <= TaskState.RUNNING && task.desiredState <= TaskState.COMPLETE;
}

function idsOf({ spec }: Task): readonly string[] {
  if (spec?.runtime.case !== 'container') return [];
  const { secrets, configs } = spec.runtime.value;
  return [...secrets.map(({ secretId }) => secretId), ...configs.map(({ configId }) => configId)];
}
