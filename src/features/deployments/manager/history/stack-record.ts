import { isDeepStrictEqual } from 'node:util';
import { deflateRawSync, inflateRawSync } from 'node:zlib';

import { create, NAMESPACE_LABEL, ResourceSchema, type Resource } from '../../../../api/index.js';
import { newId, type Random } from '../../../../base/index.js';
import { by, declareKind, type ReadTransaction, type WriteTransaction } from '../../../../store/index.js';

/** Kind of the resources that say which deployment changed each service last: one for each stack with revisions. */
export const STACK_RECORD_KIND = 'com.swarmkit.stack.record';

const TYPE_URL = 'com.swarmkit.stack.record.v1+json+deflate';

/** A larger record is damaged: it would describe some 50,000 services. */
const UNPACKED_BYTES_MAX = 16 * 2 ** 20;

/** A series of changes that is taken back as one. Its number is that of its deployment. */
export interface Series {
  readonly number: number;
  readonly by: 'person' | 'data' | 'rollback';
}

/** A failed update that nobody has replaced yet. */
export interface Failure {
  readonly startedMs: number;
  readonly isHandled: boolean;
  /** Why the stack could not go back. */
  readonly refusal?: string | undefined;
}

/** A service as a leader last saw it. */
export interface Member {
  readonly name: string;
  /** Id and spec version; empty once the service is removed. */
  readonly version: string;
  readonly digest: string;
  /** The last deployment that updated it, even to the same spec. */
  readonly updatedIn: number;
  readonly updatedMs: number;
  readonly changedIn: Series;
  readonly failure?: Failure | undefined;
  /** Task specs that were last seen crashing. The task history forgets them too soon. */
  readonly crashes: readonly { readonly digest: string; readonly recoveryMs: number }[];
}

/** The last automatic rollback, until the next deployment. */
interface WentBack {
  readonly revision: number;
  /** The number of the rollback itself. Earlier releases did not note it. */
  readonly deployment?: number;
  readonly why: string;
  readonly atMs: number;
  /** Whether only data went back. Then new data count as the next deployment. */
  readonly isData: boolean;
}

export interface StackRecord {
  readonly last: Series;
  readonly lastMs: number;
  readonly members: readonly Member[];
  readonly wentBack?: WentBack | undefined;
  readonly tooLargeSinceMs?: number | undefined;
}

const EMPTY: StackRecord = { last: { number: 0, by: 'rollback' }, lastMs: 0, members: [] };

const UNPACKED = new WeakMap<Resource, StackRecord>();

export function recordResource(tx: ReadTransaction, stack: string): Resource | undefined {
  return tx
    .find('resource', by.resourceKind(STACK_RECORD_KIND))
    .find(({ annotations }) => annotations?.labels[NAMESPACE_LABEL] === stack);
}

export function recordIn(resource: Resource | undefined): StackRecord {
  if (resource?.payload?.typeUrl !== TYPE_URL) return EMPTY;
  const record = UNPACKED.get(resource) ?? unpacked(resource.payload.value);
  UNPACKED.set(resource, record);
  return record;
}

/** Users may change any resource, so the payload may be something else. */
function unpacked(packed: Uint8Array): StackRecord {
  try {
    const text = inflateRawSync(packed, { maxOutputLength: UNPACKED_BYTES_MAX }).toString();
    const record = JSON.parse(text) as StackRecord;
    const isWhole = ({ changedIn, crashes }: Member): boolean =>
      changedIn.number >= 0 && crashes.every(({ recoveryMs }) => recoveryMs >= 0);
    return record.last.number >= 0 && record.members.every(isWhole) ? record : EMPTY;
  } catch {
    return EMPTY;
  }
}

/** Writes only if the record has changed. */
export function storeRecord(tx: WriteTransaction, random: Random, stack: string, record: StackRecord): void {
  const stored = recordResource(tx, stack);
  const text = JSON.stringify(record);
  if (isDeepStrictEqual(JSON.parse(text), recordIn(stored))) return;
  const id = stored?.id ?? newId(random);
  const resource = create(ResourceSchema, {
    id,
    kind: STACK_RECORD_KIND,
    annotations: { name: `${STACK_RECORD_KIND}/${id}`, labels: { [NAMESPACE_LABEL]: stack } },
    payload: { typeUrl: TYPE_URL, value: new Uint8Array(deflateRawSync(text)) },
  });
  if (stored !== undefined) return tx.update('resource', { ...stored, payload: resource.payload });
  declareKind(tx, random, STACK_RECORD_KIND, 'Deployments of stacks and their failures');
  tx.create('resource', resource);
}

/** The record in which the failures of these members need no decision any more. */
export function handled(record: StackRecord, isMeant: (member: Member) => boolean, refusal?: string): StackRecord {
  const members = record.members.map((member) =>
    member.failure?.isHandled === false && isMeant(member)
      ? { ...member, failure: { ...member.failure, isHandled: true, refusal } }
      : member,
  );
  return { ...record, members };
}
