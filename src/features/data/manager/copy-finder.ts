import { clone } from '@bufbuild/protobuf';

import {
  CopyRole,
  CopyStanding,
  DataCopySchema,
  type DataCopy,
  type DataRecord,
  type ListCopiesRequest,
  type ListCopiesResponse_Failure,
} from '../../../api/index.js';
import { compareTexts, MINUTE_MS } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  copiesOf,
  dataRecord,
  dataRecordIn,
  dataRecords,
  dataResourcesOf,
  isAsideName,
  isPerSlot,
  isSetAside,
  servicesOf,
  slotOfVolume,
  volumeUsers,
  type CopySights,
  type KnownCopy,
  type VolumeInstance,
} from '../model/index.js';
import { askNodes, sightsOf } from './ask-nodes.js';
import type { DataDeps } from './deps.js';
import { OldCopySurvey } from './old-copy-survey.js';
import { nodeName } from './rules.js';

/** How long a search waits for a node's volumes, and then for its look at their files. */
export interface Patience {
  readonly listMs: number;
  readonly detailsMs: number;
  /** Whether it may reuse recent answers about a copy's size, its containers, and changes to its files. */
  readonly reusesDetails: boolean;
}

/**
 * For `data ls` and plans, which must stay quick, above all while a node is failing. An answer that arrives too late is
 * kept for the next search.
 */
export const QUICK_SEARCH: Patience = { listMs: 3_000, detailsMs: 2_000, reusesDetails: true };

/** Before a command that deletes or replaces a copy. It takes long, because the nodes have to look at every file. */
export const FULL_SEARCH: Patience = { listMs: 30_000, detailsMs: 30 * MINUTE_MS, reusesDetails: false };

/** Before a restore or an assignment. These delete nothing, and a service may be down until they are done. */
export const URGENT_SEARCH: Patience = { listMs: 10_000, detailsMs: 5_000, reusesDetails: false };

export interface CopyQuery
  extends Partial<Readonly<Record<keyof Pick<ListCopiesRequest, 'volumes' | 'directories'>, readonly string[]>>> {
  /** Only this node looks at the files of its copies. Empty: all do. */
  readonly detailsNodeId?: string;
}

export interface FoundCopies {
  readonly copies: readonly KnownCopy[];
  readonly failures: readonly Omit<ListCopiesResponse_Failure, '$typeName'>[];
  /** What the nodes have listed, for a command that changes the volume's list. */
  readonly sightsOf: (volume: string) => CopySights;
}

/** Asks the nodes what {@link copiesOf} needs to know. */
export class CopyFinder {
  readonly #survey: OldCopySurvey;

  constructor(private readonly deps: DataDeps) {
    this.#survey = new OldCopySurvey(deps);
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#survey.run(signal);
  }

  async find(query: CopyQuery, patience: Patience, signal: AbortSignal): Promise<FoundCopies> {
    const { store } = this.deps;
    const { detailsNodeId = '' } = query;
    const nodeIds = store.view((tx) => tx.find('node', by.all())).map(({ id }) => id);
    const entries = store.view((tx) => recordsFor(tx, query)).flatMap(({ copies }) => copies);
    const untoldIds = new Set(entries.flatMap(({ id, toldId }) => (toldId === '' ? id : [])));
    const answers = await askNodes(nodeIds, this.deps, signal, { timeoutMs: patience.listMs });
    const { byName, failures, answeredNodeIds } = answers;
    const volumes = store.view((tx) => volumesFor(tx, query, byName));
    const list = (tx: ReadTransaction): readonly KnownCopy[] =>
      volumes.flatMap((volume) => {
        const instances = sightsOf(volume, answers).instances.map((one) => ({
          ...one,
          details: this.#survey.detailsOf(one),
        }));
        return copiesOf(tx, volume, { instances, answeredNodeIds, untoldIds });
      });
    this.#survey.keepOnly([...byName.values()].flat());
    const copies = store.view(list);
    const current = copies.filter(({ standing }) => standing === CopyStanding.CURRENT);
    // A task may have written to a current copy since it was found empty.
    this.#survey.expire(current.flatMap(({ instance, isEmpty }) => (isEmpty && instance) || []));
    const isAbandoned = ({ name }: KnownCopy): boolean =>
      patience.reusesDetails && store.view((tx) => servicesOf(tx, [name])).length === 0;
    const unused = copies
      .filter(
        (copy) =>
          (copy.standing !== CopyStanding.CURRENT || isAbandoned(copy)) && ['', copy.nodeId].includes(detailsNodeId),
      )
      .flatMap(({ instance }) => instance ?? []);
    if (!patience.reusesDetails) this.#survey.expire(unused);
    await this.#survey.refresh(unused, patience.detailsMs, signal);
    return store.view((tx) => ({
      copies: list(tx),
      sightsOf: (volume) => sightsOf(volume, answers),
      failures: [...failures]
        .map(([nodeId, reason]) => ({ nodeId, hostname: nodeName(tx, nodeId), reason }))
        .sort((a, b) => compareTexts(a.nodeId, b.nodeId)),
    }));
  }
}

/** The copy without what only the leader needs. */
export function forClients(copy: KnownCopy): DataCopy {
  return clone(DataCopySchema, copy);
}

type ByName = ReadonlyMap<string, readonly VolumeInstance[]>;

/** The names of the volumes that the query asks for, sorted. */
function volumesFor(tx: ReadTransaction, query: CopyQuery, byName: ByName): string[] {
  const { volumes = [], directories = [] } = query;
  const recorded = new Set(recordsFor(tx, query).flatMap(({ volume }) => (isAsideName(volume) ? [] : volume)));
  const users = volumes.length + directories.length === 0 ? volumeUsers(tx) : undefined;
  const isOfSwarm = (name: string): boolean =>
    recorded.has(name) || users?.of(name)[0] !== undefined || byName.get(name)?.some(wasLeftBySwarm) === true;
  const directoriesOf = (name: string): readonly string[] => [
    ...(dataRecord(tx, name)?.copies ?? []).flatMap(({ role, directory }) => (role === CopyRole.GONE ? [] : directory)),
    ...(byName.get(name) ?? []).map(({ directory }) => directory),
  ];
  const isAskedDirectory = (directory: string): boolean => directories.some((other) => areNested(directory, other));
  const isAskedFor = (name: string): boolean =>
    volumes.some((pattern) => slotOfVolume(pattern, name) !== undefined) ||
    (directories.length > 0 && directoriesOf(name).some(isAskedDirectory));
  const known = [...recorded, ...byName.keys()].filter(users === undefined ? isAskedFor : isOfSwarm);
  return [...new Set([...known, ...volumes.filter((name) => !isPerSlot(name))])].sort();
}

function recordsFor(tx: ReadTransaction, { volumes = [], directories = [] }: CopyQuery): readonly DataRecord[] {
  const isByName = volumes.length > 0 && directories.length === 0;
  return isByName ? dataResourcesOf(tx, volumes).map(dataRecordIn) : dataRecords(tx);
}

function wasLeftBySwarm(instance: VolumeInstance): boolean {
  return isSetAside(instance) || instance.movedTo !== '' || instance.departure !== undefined;
}

function areNested(a: string, b: string): boolean {
  return a !== '' && b !== '' && (`${a}/`.startsWith(`${b}/`) || `${b}/`.startsWith(`${a}/`));
}
