import { nameOf, UpdateStatus_UpdateState, type Resource, type Service } from '../../../src/api/index.js';
import { skippedTimes } from '../../../src/features/jobs/manager/index.js';
import { CRON_TIME_LABEL } from '../../../src/features/jobs/model/labels.js';
import { servicesIn, sortedRevisions } from '../../../src/features/stacks/model/index.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';
import { CRON_OF_LABEL } from '../../../src/specs/labels.js';
import { by, type ReadTransaction, type StoreEvent } from '../../../src/store/index.js';
import { STACK } from './apps.js';
import type { Knowledge } from './knowledge.js';
import type { ReasonOf } from './schedule-rule.js';
import { checkChange, checkGood } from './undo-rule.js';
import { isSame, textOf, versionOf, type Version } from './versions.js';

/** Reads from the store what the swarm does and claims, and takes it to the rules. */
export class Witness implements StoreWatcher {
  readonly #services = new Map<string, Service>();
  readonly #resources = new Map<string, Resource>();
  readonly #revisionStates = new Map<number, string>();

  constructor(private readonly known: Knowledge) {}

  begin(tx: ReadTransaction): void {
    for (const service of tx.find('service', by.all())) this.#seeService(service);
    for (const resource of tx.find('resource', by.all())) this.#seeResource(resource);
  }

  event(event: StoreEvent): void {
    if (event.kind === 'commit' || event.kind === 'remove') return;
    if (event.table === 'service') this.#seeService(event.object);
    if (event.table === 'resource') this.#seeResource(event.object);
  }

  readonly reasonOf: ReasonOf = (name, timeMs) => {
    const { journal } = this.known;
    const job = this.#services.get(name);
    const skipped = job === undefined ? [] : skippedTimes([...this.#resources.values()], job);
    return skipped.find((each) => journal.fromDate(each.firstMs) <= timeMs && timeMs <= journal.fromDate(each.lastMs))
      ?.reason;
  };

  #seeService(stored: Service): void {
    const { journal, services, sending } = this.known;
    const name = nameOf(stored);
    const before = this.#services.get(name);
    this.#services.set(name, stored);
    if (before?.id !== stored.id) return this.#seeRun(stored);
    const state = stored.updateStatus?.state;
    const isNewState = state !== undefined && state !== before.updateStatus?.state;
    if (isNewState) journal.note(`  ${name} is ${UpdateStatus_UpdateState[state]}`);
    const service = services.get(name);
    const to = this.#versionOf(stored);
    if (service === undefined || (sending?.name === name && sending.image === to.image)) return;
    const isOwnRollback = isNewState && state === UpdateStatus_UpdateState.ROLLBACK_STARTED;
    if (isSame(to, service.declared) && !isOwnRollback) return;
    journal.note(`  the swarm changes ${name} to ${textOf(to)}`);
    checkChange(this.known, { service, to, isOwnRollback });
  }

  #seeRun(run: Service): void {
    const { journal, services } = this.known;
    const { [CRON_OF_LABEL]: name = '', [CRON_TIME_LABEL]: time = '' } = run.spec?.annotations?.labels ?? {};
    const job = services.get(name);
    if (job === undefined) return;
    const timeMs = Number.isNaN(Date.parse(time)) ? undefined : journal.fromDate(Date.parse(time));
    const version = this.#versionOf(run);
    journal.note(`  run ${nameOf(run)} begins: ${textOf(version)}`);
    job.runs.push({ name: nameOf(run), version, timeMs, createdMs: journal.nowMs });
  }

  #seeResource(resource: Resource): void {
    this.#resources.set(resource.id, resource);
    const [revision] = sortedRevisions([resource], STACK);
    if (revision === undefined || this.#revisionStates.get(revision.number) === revision.state) return;
    const { number, state } = revision;
    this.#revisionStates.set(number, state);
    this.known.journal.note(`  revision ${number} is ${state}`);
    if (state !== 'good') return;
    for (const service of servicesIn(revision))
      checkGood(this.known, number, nameOf(service), this.#versionOf(service));
  }

  #versionOf({ spec }: Service): Version {
    return versionOf(spec?.task, (id) => this.known.dataById.get(id) ?? '');
  }
}
