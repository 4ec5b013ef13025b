import { inflateRawSync } from 'node:zlib';

import {
  create,
  Deployment_Origin,
  DeploymentSchema,
  stackOf,
  StackStatusSchema,
  timestampFromMs,
  toBinary,
  TrackedServiceSchema,
  WentBackSchema,
  type Deployment,
  type Resource,
  type TrackedService,
} from '../api/index.js';
import { latestIn } from '../features/deployments/manager/history/deployment-records.js';
import { entryOf, nextDeployment } from '../features/deployments/manager/history/stack-deployments.js';
import { deploymentsOf, putDeployment } from '../features/stacks/model/index.js';
import { by, type ReadTransaction } from '../store/index.js';
import type { Migration } from './migration.js';

const OLD_RECORD_KIND = 'com.swarmkit.stack.record';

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

/**
 * Releases 0.9.0 and 0.10.0 kept a stack's status in a resource of its own, as deflated JSON. This moves the status
 * into the stack's newest deployment record, and removes that resource.
 */
export const stackRecords: Migration = (view) =>
  view.find('resource', by.resourceKind(OLD_RECORD_KIND)).map((resource) => (tx, random) => {
    for (const deployment of imported(tx, resource)) putDeployment(tx, random, deployment);
    tx.remove('resource', resource.id);
  });

/** The deployment records that the old record adds or changes. */
function imported(tx: ReadTransaction, resource: Resource): readonly Deployment[] {
  const stack = stackOf(resource);
  const old = unpacked(resource);
  if (stack === undefined || old === undefined) return [];
  const stored = deploymentsOf(tx, stack);
  // Releases 0.11.0 to 0.15.0 imported the record, and kept it until the status changed.
  if (stored.some(({ stackStatus }) => stackStatus !== undefined)) return [];
  const { members, last, lastMs, tooLargeSinceMs = 0 } = old;
  const known = latestIn(stored, stack);
  // Release 0.9.0 stored no deployment records.
  const isListed = known.number >= last.number;
  const next = { ...nextDeployment(known, ORIGINS[last.by], lastMs), number: last.number };
  const newest = isListed ? known : lastOldDeployment(tx, old, next);
  const stackStatus = create(StackStatusSchema, { services: [...members], changedMs: lastMs, tooLargeSinceMs });
  const history = [...stored.filter(({ number }) => number !== newest.number), { ...newest, stackStatus }];
  return withWentBack(history, old).filter((one) => !stored.includes(one));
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
    const { last, lastMs, wentBack, tooLargeSinceMs = 0 } = record;
    const stackStatus = { services: members, changedMs: lastMs, tooLargeSinceMs };
    const deployment = { number: last.number, origin: ORIGINS[last.by], startedAt: timestampFromMs(lastMs) };
    toBinary(DeploymentSchema, create(DeploymentSchema, { ...deployment, wentBack, stackStatus }));
    return Number.isInteger(last.number) && last.number > 0 ? { ...record, members, updatedLast } : undefined;
  } catch {
    return undefined;
  }
}
