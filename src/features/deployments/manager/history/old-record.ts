import { inflateRawSync } from 'node:zlib';

import {
  create,
  DeployedService_Change,
  Deployment_Origin,
  Deployment_State,
  DeploymentSchema,
  encodedLength,
  stackOf,
  TrackedServiceSchema,
  WentBackSchema,
  type Deployment,
  type Resource,
  type TrackedService,
} from '../../../../api/index.js';
import { cached } from '../../../../base/index.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import {
  CRASHES_MAX,
  entryOf,
  isSameVersion,
  nextDeployment,
  updateOf,
  type LatestDeployment,
} from './stack-deployments.js';

/**
 * The resource kind of an "old record": the deflated JSON in which releases 0.9.0 and 0.10.0 keep a stack's status.
 * This file imports such records, which also appear whenever a manager of those releases leads a mixed swarm.
 */
export const OLD_RECORD_KIND = 'com.swarmkit.stack.record';

/**
 * The size limit for an inflated record. A larger one must be damaged, because it would describe some 50,000 services.
 */
const UNPACKED_BYTES_MAX = 16 * 2 ** 20;

const { UPDATES, NEW_DATA, ROLLBACK, AUTOMATIC_ROLLBACK } = Deployment_Origin;
const ORIGINS = { person: UPDATES, data: NEW_DATA, rollback: ROLLBACK } as const;

/** A deployment as the old record stores it: its number and its origin. */
interface OldDeployment {
  readonly number: number;
  readonly by: keyof typeof ORIGINS;
}

/** The JSON of an old record. `members` are the stack's services. An entry's `version` is "SERVICE_ID SPEC_VERSION". */
interface OldRecord<Entry = TrackedService> {
  readonly last: OldDeployment;
  readonly lastMs: number;
  readonly members: readonly Entry[];
  readonly wentBack?: { revision: number; deployment?: number; why: string; atMs: number; isData: boolean };
  readonly tooLargeSinceMs?: number;
}

type OldService = Omit<TrackedService, 'changedIn'> & { version: string; changedIn: OldDeployment; updatedIn: number };

type Unpacked = OldRecord & { readonly updatedLast: readonly TrackedService[] };

const unpackedOnce = cached(unpacked);

/** Finds the stack's record from release 0.9.0 or 0.10.0. */
export function oldRecordOf(tx: ReadTransaction, stack: string): Resource | undefined {
  return tx.find('resource', by.resourceKind(OLD_RECORD_KIND)).find((resource) => stackOf(resource) === stack);
}

/**
 * Merges an old record into the stored deployments, and returns the resulting history. Returns undefined if the record
 * cannot be decoded. Merging the same record twice changes nothing, so the record can stay until the stack's status
 * changes. A manager of an older release that becomes the leader before then can still use it.
 * @param known the newest stored deployment, with the last status that a leader of a release after 0.10.0 has stored.
 */
export function withOldRecord(
  tx: ReadTransaction,
  stored: readonly Deployment[],
  known: LatestDeployment,
  resource: Resource,
): readonly Deployment[] | undefined {
  const old = unpackedOnce(resource);
  if (old === undefined) return undefined;
  const lastWithStatus = stored.findLast(({ stackStatus }) => stackStatus !== undefined);
  const tracked = new Map(known.stackStatus.services.map((one) => [one.name, one]));
  const byOlderLeader = stored.filter(({ number }) => number > (lastWithStatus?.number ?? 0));
  const missedUpdates = old.members.filter((entry) => isMissedUpdate(tx, entry, tracked.get(entry.name)));
  const [first] = byOlderLeader;
  const isRepeated = lastWithStatus !== undefined && first !== undefined && isRepetition(first, tracked, missedUpdates);
  const repeated = isRepeated ? first : undefined;
  const history = stored.filter((one) => one !== repeated);
  const removedNumber = repeated?.number ?? known.stackStatus.removedNumber;
  // Release 0.9.0 stores no deployment records, so its last deployment may be missing from the history (`isListed`). It
  // also numbers deployments from 1 if it finds no old record, so `shift` moves its numbers past the stored ones.
  const isListed = missedUpdates.length === 0 || (byOlderLeader.at(-1)?.number ?? 0) >= old.last.number;
  const next = nextDeployment(known, ORIGINS[old.last.by], old.lastMs);
  const shift =
    isListed || !lastWithStatus ? 0 : Math.max(0, ...missedUpdates.map(({ changedIn }) => next.number - changedIn));
  for (const { name, change } of byOlderLeader.flatMap(({ services }) => services)) {
    if (change === DeployedService_Change.REMOVED && tracked.get(name)?.serviceId !== '') tracked.delete(name);
  }
  const isNew = new Set(missedUpdates);
  for (const entry of old.members)
    tracked.set(entry.name, mergeTracked(entry, tracked.get(entry.name), isNew.has(entry), shift));
  if (!isListed)
    history.push(lastOldDeployment(tx, old, { ...next, number: Math.max(next.number, old.last.number + shift) }));
  const newest = history.pop() ?? known;
  const changedMs = missedUpdates.length > 0 ? old.lastMs : (newest.stackStatus?.changedMs ?? 0);
  const { tooLargeSinceMs = 0 } = lastWithStatus?.stackStatus ?? old;
  const stackStatus = {
    ...known.stackStatus,
    services: [...tracked.values()],
    changedMs,
    tooLargeSinceMs,
    removedNumber,
  };
  return withWentBack([...history, { ...newest, stackStatus }], old);
}

/**
 * Whether the old record has an update of this service that the stored status (`own`) lacks. The service itself is
 * checked too, because an older leader that finds no old record notes every service as just updated.
 */
function isMissedUpdate(tx: ReadTransaction, entry: TrackedService, own: TrackedService | undefined): boolean {
  if (own === undefined) return true;
  if (isSameVersion(entry, own) && (entry.failure ?? own.failure)?.startedMs === own.failure?.startedMs) return false;
  const service = tx.get('service', entry.serviceId);
  return service === undefined || updateOf(service, own) !== undefined;
}

/**
 * Whether a deployment record only repeats changes that the history has already. A leader of 0.10.0 stores such a
 * duplicate if it finds no old record.
 */
function isRepetition(
  { order, state, services }: Deployment,
  tracked: ReadonlyMap<string, TrackedService>,
  missedUpdates: readonly TrackedService[],
): boolean {
  const names = new Set(missedUpdates.map(({ name }) => name));
  const isKnown = (one: Deployment['services'][number]): boolean =>
    one.change !== DeployedService_Change.REMOVED &&
    tracked.has(one.name) &&
    (isSameVersion(one, tracked.get(one.name)) || !names.has(one.name));
  return order === undefined && state !== Deployment_State.WRITING && services.every(isKnown);
}

function mergeTracked(
  entry: TrackedService,
  own: TrackedService | undefined,
  isNew: boolean,
  shift: number,
): TrackedService {
  const known = own?.crashes ?? [];
  const others = entry.crashes.filter(({ digest }) => !known.some((crash) => crash.digest === digest));
  const crashes = [...others, ...known].slice(-CRASHES_MAX);
  if (own !== undefined && !isNew) return { ...own, crashes };
  const isUnchanged = own?.digest === entry.digest && entry.failure === undefined;
  const { changedIn, changedBy } = isUnchanged ? own : { ...entry, changedIn: entry.changedIn + shift };
  return { ...entry, changedIn, changedBy, crashes };
}

function lastOldDeployment(
  tx: ReadTransaction,
  { last, updatedLast, wentBack }: Unpacked,
  next: Deployment,
): Deployment {
  const services = updatedLast.map((one) =>
    entryOf(one, tx.get('service', one.serviceId), one.changedIn === last.number),
  );
  const isAutomatic =
    last.by === 'rollback' && wentBack !== undefined && (wentBack.deployment ?? last.number) === last.number;
  return { ...next, services, ...(isAutomatic && { origin: AUTOMATIC_ROLLBACK }) };
}

function withWentBack(history: readonly Deployment[], { wentBack }: OldRecord): readonly Deployment[] {
  if (wentBack === undefined || history.some((one) => one.wentBack?.atMs === wentBack.atMs)) return history;
  const rollback = history.find(({ number }) => number === wentBack.deployment) ?? history.at(-1);
  return history.map((one) =>
    one === rollback && !one.order ? { ...one, wentBack: create(WentBackSchema, wentBack) } : one,
  );
}

/**
 * Decodes an old record. Returns undefined if the payload is not valid, which can happen because users may edit
 * resources.
 */
function unpacked({ payload }: Resource): Unpacked | undefined {
  try {
    const text = inflateRawSync(payload?.value ?? new Uint8Array(), { maxOutputLength: UNPACKED_BYTES_MAX }).toString();
    const record = JSON.parse(text) as OldRecord<OldService>;
    const members = record.members.map(({ version, changedIn, ...entry }) => {
      const [serviceId = '', index = 0] = version.split(' ');
      const changed = { changedIn: changedIn.number, changedBy: ORIGINS[changedIn.by] };
      return create(TrackedServiceSchema, { ...entry, ...changed, serviceId, specVersion: BigInt(index) });
    });
    const updatedLast = members.filter((_, at) => record.members[at]?.updatedIn === record.last.number);
    // Encode the values once as a test. That throws for values of the wrong type, which must not reach the store.
    encodedLength(
      DeploymentSchema,
      create(DeploymentSchema, { wentBack: record.wentBack, stackStatus: { services: members } }),
    );
    return record.last.number > 0 && record.last.number < 2 ** 31 ? { ...record, members, updatedLast } : undefined;
  } catch {
    return undefined;
  }
}
