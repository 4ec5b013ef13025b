import { hasEnded, isUpdating, type Service, type ServiceSpec } from '../../../api/index.js';
import { isSwarmError, type Component, type Isolation, type Pace } from '../../../base/index.js';
import { keepsPreviousSpec } from '../../../manager/control-api/index.js';
import {
  by,
  runReconciler,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type TableName,
} from '../../../store/index.js';
import { Quiet, QUIET_MS, rememberedServices } from '../../stacks/model/index.js';
import { changedByItself, isHeld } from '../../automation/model/index.js';
import type { Acts, AutomationDeps } from '../../automation/manager/acts.js';
import { isEndedRun } from '../../jobs/manager/cron-requests.js';
import { referencedIds } from './references.js';
import { asFallback, withDueData } from './payload-fallback.js';
import { oldVersions, versionOf, versionsKept, type Payload, type PayloadTable } from './payload-versions.js';

/** In a stack that keeps changing, unneeded old data are removed this long after they were replaced. */
const SPARE_MS_MAX = 60_000;
/**
 * How long cleaning up pauses after a removal. `docker stack rm` lists the secrets first, and fails if one disappears.
 */
const REMOVAL_MS = 10_000;

/** Updates services to the new data of secrets and configs, and removes old data that is no longer needed. */
export class PayloadRollout implements Component {
  constructor(
    private readonly deps: AutomationDeps,
    private readonly acts: Acts,
  ) {}

  run(signal: AbortSignal): Promise<void> {
    return runReconciler((tx) => new RolloutWork(this.deps, this.acts, tx), this.deps, signal);
  }
}

class RolloutWork implements Reconciler {
  readonly tables: readonly TableName[] = ['service', 'secret', 'config', 'cluster'];
  /** Old data by id. */
  readonly #old = new Map<string, PayloadTable>();
  readonly #quiet: Quiet;
  readonly #aged: Quiet;
  readonly #removals: Quiet;

  constructor(
    private readonly deps: AutomationDeps,
    private readonly acts: Acts,
    tx: ReadTransaction,
  ) {
    this.#quiet = new Quiet(deps.clock.monotonicMs(), QUIET_MS.newData);
    this.#aged = new Quiet(deps.clock.monotonicMs(), SPARE_MS_MAX);
    this.#removals = new Quiet(deps.clock.monotonicMs(), REMOVAL_MS);
    for (const table of ['secret', 'config'] as const) {
      for (const payload of tx.find(table, by.all())) this.#note(table, payload);
    }
  }

  #note(table: PayloadTable, payload: Payload): void {
    if (versionOf(payload) === undefined) this.#old.delete(payload.id);
    else this.#old.set(payload.id, table);
  }

  /** Allocators and other components write services all the time. */
  readonly filter = (event: ObjectEvent): boolean =>
    event.table !== 'service' ||
    event.kind !== 'update' ||
    event.object.spec !== event.oldObject.spec ||
    event.object.updateStatus !== event.oldObject.updateStatus;

  observe(event: ObjectEvent): void {
    const isCleanUp = event.kind === 'remove' && this.#old.has(event.object.id);
    if (!isCleanUp) this.#quiet.observe(event, this.deps.clock.monotonicMs());
    if (event.kind === 'remove') this.#removals.observe(event, this.deps.clock.monotonicMs());
    if (event.table !== 'secret' && event.table !== 'config') return;
    this.#aged.observe(event, this.deps.clock.monotonicMs());
    if (event.kind === 'remove') this.#old.delete(event.object.id);
    else this.#note(event.table, event.object);
  }

  async act(pace: Pace, isolation: Isolation): Promise<number | undefined> {
    const { store } = this.deps;
    if (this.#old.size === 0) return undefined;
    if (store.view((tx) => isHeld(tx.find('cluster', by.all())[0]))) return undefined;
    let wakeAtMs = Infinity;
    for (const [id, table] of this.#old) {
      const services = isolation.run(id, () => store.view((tx) => outdatedServices(tx, table, id))) ?? [];
      for (const service of services)
        wakeAtMs = Math.min(wakeAtMs, (await isolation.run(service.id, () => this.#renew(service.id))) ?? Infinity);
      if (pace.isDue()) await pace.rest();
    }
    const names = new Map<string, PayloadTable>();
    for (const [id, table] of this.#old) {
      const name = store.view((tx) => nameOfOld(tx, table, id));
      if (name !== undefined) names.set(name, table);
    }
    for (const [name, table] of names)
      wakeAtMs = Math.min(wakeAtMs, (await isolation.run(name, () => this.#clean(table, name))) ?? Infinity);
    return wakeAtMs === Infinity ? undefined : wakeAtMs;
  }

  /** Updates a service to the current data, once everything involved has settled. Returns when to check again. */
  async #renew(id: string): Promise<number> {
    const { store, clock } = this.deps;
    const outcome = await store.update((tx): { readonly name: string } | { readonly atMs: number } => {
      const service = tx.get('service', id);
      if (service?.spec === undefined) return { atMs: Infinity };
      const spec = withDueData(tx, service.spec);
      // The end of an update triggers an event.
      if (spec === service.spec || isBusy(service, spec)) return { atMs: Infinity };
      const atMs = Math.max(
        this.#quiet.untilMs(id, spec.annotations),
        ...referencedIds(spec).map((payload) => this.#quiet.untilMs(payload, undefined)),
      );
      if (atMs > clock.monotonicMs()) return { atMs };
      tx.update('service', renewed(tx, service, spec, clock.nowMs()));
      return { name: service.spec.annotations?.name ?? '' };
    });
    if ('atMs' in outcome) return outcome.atMs;
    this.acts.done('new-data', { 'service.name': outcome.name });
    return Infinity;
  }

  /** Removes the oldest data above the limit that no rollback needs. Returns when to check again. */
  async #clean(table: PayloadTable, name: string): Promise<number> {
    const { store, clock } = this.deps;
    const spare = store.view((tx) => spareVersions(tx, table, name));
    let wakeAtMs = Infinity;
    for (const old of spare) {
      const dueMs = Math.min(this.#quiet.untilMs(old.id, old.spec?.annotations), this.#aged.untilMs(old.id, undefined));
      const atMs = Math.max(dueMs, this.#removals.untilMs(old.id, old.spec?.annotations));
      if (atMs > clock.monotonicMs()) {
        wakeAtMs = Math.min(wakeAtMs, atMs);
        continue;
      }
      const isRemoved = await store.update((tx) => {
        if (!spareVersions(tx, table, name).some(({ id }) => id === old.id)) return false;
        tx.remove(table, old.id);
        return true;
      });
      if (isRemoved) this.acts.done('old-data', { name: old.spec?.annotations?.name ?? '' });
    }
    return wakeAtMs;
  }
}

/** Services that refer to newer data than this. Jobs keep the data that they started with. */
function outdatedServices(tx: ReadTransaction, table: PayloadTable, id: string): readonly Service[] {
  const name = nameOfOld(tx, table, id);
  if (name === undefined || tx.find(table, by.name(name)).length === 0) return [];
  const users = tx.find('service', table === 'secret' ? by.referencedSecret(id) : by.referencedConfig(id));
  return users.filter(
    ({ spec }) => (spec?.mode.case === 'replicated' || spec?.mode.case === 'global') && withDueData(tx, spec) !== spec,
  );
}

function nameOfOld(tx: ReadTransaction, table: PayloadTable, id: string): string | undefined {
  const payload: Payload | undefined = tx.get(table, id);
  return payload && versionOf(payload);
}

/**
 * Whether the running update must end first. One that introduces the replaced data need not: with wrong data it may
 * never end.
 */
function isBusy(service: Service, due: ServiceSpec): boolean {
  const lasting = new Set([...referencedIds(service.previousSpec ?? service.spec), ...referencedIds(due)]);
  return isUpdating(service) && referencedIds(service.spec).every((id) => lasting.has(id));
}

/**
 * The service with new data. After an unfinished update, a rollback still leads to the spec from before that update.
 */
function renewed(tx: ReadTransaction, service: Service, spec: ServiceSpec, nowMs: number): Service {
  const cause = { kind: 'data', isExempt: false, reason: reasonOf(service, spec) } as const;
  const keeps = keepsPreviousSpec(service, spec, () => tx.find('task', by.service(service.id)), nowMs);
  const wayBack = keeps ? service.previousSpec : service.spec;
  const previousSpec = wayBack && asFallback(tx, wayBack, spec);
  return keeps
    ? { ...changedByItself(service, spec, cause, 'kept'), previousSpec }
    : changedByItself(service, spec, cause, previousSpec);
}

/** The reason for an automatic update. Its first words must not change: they are all that a stock manager keeps. */
function reasonOf(service: Service, spec: ServiceSpec): string {
  const before = new Set(referencedIds(service.spec));
  if (spec.task?.runtime.case !== 'container') return '';
  const { secrets, configs } = spec.task.runtime.value;
  const changed = [
    ...secrets.filter(({ secretId }) => !before.has(secretId)).map(({ secretName }) => `secret ${secretName}`),
    ...configs.filter(({ configId }) => !before.has(configId)).map(({ configName }) => `config ${configName}`),
  ];
  return `new data of ${changed.join(', ')}`;
}

/** Old versions above the limit that no service, task or remembered spec uses. */
function spareVersions(tx: ReadTransaction, table: PayloadTable, name: string): readonly Payload[] {
  const versions = oldVersions(tx, table, name);
  const over = versions.length - keptBeside(tx, table, name);
  if (over <= 0) return [];
  const remembered = rememberedPayloads(tx);
  return versions.filter(({ id }) => !remembered.has(id) && !isInUse(tx, table, id)).slice(0, over);
}

/** How many old versions to keep besides the current one. */
function keptBeside(tx: ReadTransaction, table: PayloadTable, name: string): number {
  const [current] = tx.find(table, by.name(name)) as readonly Payload[];
  if (current === undefined) return 0;
  try {
    return (versionsKept(current.spec) ?? Infinity) - 1;
  } catch (error) {
    // A manager that does not know the label accepted an invalid one.
    if (isSwarmError(error)) return Infinity;
    throw error;
  }
}

function isInUse(tx: ReadTransaction, table: PayloadTable, id: string): boolean {
  const users = table === 'secret' ? by.referencedSecret(id) : by.referencedConfig(id);
  // Ended runs and tasks need no data.
  return (
    tx.find('service', users).some((service) => !isEndedRun(tx, service)) ||
    tx.find('task', users).some((task) => !hasEnded(task))
  );
}

/** Ids of the data that rollbacks of services and stacks need. */
function rememberedPayloads(tx: ReadTransaction): ReadonlySet<string> {
  const used = new Set<string>();
  const specs = [
    ...tx.find('service', by.all()).map(({ previousSpec }) => previousSpec),
    ...rememberedServices(tx).map(({ spec }) => spec),
  ];
  for (const spec of specs) for (const id of referencedIds(spec)) used.add(id);
  return used;
}
