import {
  AssignDataResponseSchema,
  CopyCause,
  CopyRole,
  CopyStanding,
  create,
  DataCopy_Kind,
  DataLoss_Fate,
  plainNotice,
  VolumeTrouble,
  warningNotice,
  type AssignDataRequest,
  type AssignDataResponse,
  type DataLoss,
  type DataRecord,
  type Notice,
  type VolumeSight,
} from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import { isNodeFailure } from '../../../rpc/index.js';
import { checkLossesNamed, withLossId } from '../../../specs/losses.js';
import { memberKeyOf, memberOf } from '../../../specs/members.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { lossesOfFellows } from '../model/fellow-volumes.js';
import {
  byLastUse,
  checkOf,
  copiesOf,
  copyAt,
  currentCopies,
  dataRecord,
  dataResourceOf,
  departure,
  firstRecord,
  hasNamesake,
  homeCopy,
  homeName,
  isAt,
  isNodeLost,
  leftCopies,
  lossesOfCopies,
  lossesOfDirectories,
  NO_SIGHTS,
  rivalsOf,
  stateOfVolume,
  tasksOfVolume,
  wasRemoved,
  whenNodeReturns,
  withCopy,
  withCurrentAt,
  withHomeChosen,
  withHomeRejoined,
  withLastUse,
  withLeftOn,
  withOtherFiles,
  withOutdatedOn,
  withoutVolume,
  withReports,
  type CopySights,
  type KnownCopy,
} from '../model/index.js';
import { membersTiedTo, otherMembersOn } from '../model/member-nodes.js';
import { askNodes, sightsOf } from './ask-nodes.js';
import { withCheckResult } from './checks.js';
import { URGENT_SEARCH, type CopyFinder } from './copy-finder.js';
import type { DataDeps } from './deps.js';
import { neededMemberWarnings } from './member-moves.js';
import { successorWarnings } from './old-copy-rules.js';
import { recordAfterAssigning, writeRecords } from './records.js';
import { RemoteVolume } from './remote-volume.js';
import { changedMeanwhile, checkAssignment, checkNoStrayTask, nodeName, obstaclesOn, withCompanions } from './rules.js';
import { passedStandbyLosses } from './standbys/findings.js';
import { evict } from './users.js';

/**
 * Implements `swarmctl data assign`: records that the volumes are on a node, and moves their tasks there. No files are
 * copied. Returns a sentence for each volume that says which files the tasks will get. A dry run also returns what they
 * leave behind, and what keeps them off that node.
 */
export async function assign(
  request: AssignDataRequest,
  deps: DataDeps & { readonly copies: CopyFinder },
  signal: AbortSignal,
): Promise<AssignDataResponse> {
  const { nodeId } = request;
  const volumes = [...new Set(request.volumes)];
  deps.store.view((tx) => checkAssignment(tx, request));
  const targets = volumes.map((volume) => new RemoteVolume(volume, nodeId, deps, signal));
  const notices: Notice[] = [];
  const outdated = new Set<string>();
  for (const target of targets) {
    const { text, isMarked } = await consequenceOf(target, deps, signal);
    notices.push(plainNotice(text));
    if (isMarked) outdated.add(target.volume);
  }
  // A deployment claims only volumes that no task has used, and a restore is its own consent.
  const isChoice = request.dryRun || (!request.keepOutdated && request.restoredFrom === '');
  // The search waits for a lost node until that counts as down, so the warnings are made after it.
  const found = isChoice ? await deps.copies.find({ volumes }, URGENT_SEARCH, signal) : undefined;
  const { copies = [] } = found ?? {};
  const stateIn = (tx: ReadTransaction) => [nodeId, ...volumes.toSorted().map((one) => stateOfVolume(tx, one))].join();
  const state = deps.store.view(stateIn);
  const lossesIn = (tx: ReadTransaction): DataLoss[] =>
    lossesOf(tx, volumes, copies, { nodeId, outdated }).map((loss) => (loss.id ? loss : withLossId(loss, state)));
  if (request.dryRun) {
    const obstacles = deps.store.view((tx) => obstaclesOn(tx, nodeId, volumes, deps));
    notices.push(...obstacles.map((obstacle) => plainNotice(`Tasks will wait, because ${obstacle}.`)));
    notices.push(...deps.store.view((tx) => sharedNodeWarnings(tx, nodeId, volumes)).map(warningNotice));
    notices.push(...deps.store.view((tx) => neededMemberWarnings(tx, volumes, nodeId)).map(warningNotice));
    for (const volume of volumes) {
      const warnings = deps.store.view((tx) => successorWarnings(tx, volume, copies, { nodeId, name: volume }));
      notices.push(...warnings.map(warningNotice));
    }
    return responseWith(notices, deps.store.view(lossesIn));
  }
  // Before the stamps, which make the chosen copies the current ones.
  if (isChoice) checkLossesNamed(deps.store.view(lossesIn), request.lose);
  const sights = new Map<string, VolumeSight | undefined>();
  for (const target of targets)
    sights.set(target.volume, await target.stampIfAble(request.keepOutdated ? undefined : ''));
  signal.throwIfAborted();
  await deps.store.batch((batch) => {
    const records = batch.update((tx) => {
      checkAssignment(tx, request);
      if (isChoice && stateIn(tx) !== state) throw changedMeanwhile();
      return volumes.map((volume) => {
        const sight = sights.get(volume);
        const record = assigned(
          tx,
          { volume, nodeId, sight, sights: found?.sightsOf(volume) ?? NO_SIGHTS },
          deps.clock.nowMs(),
        );
        const restoredFrom = request.restoredFrom || record.restoredFrom;
        const accepted = { ...withSpreadCopies(tx, record, request, deps.clock.nowMs()), isNew: true, restoredFrom };
        return sight === undefined ? accepted : withCheckResult(accepted, sight);
      });
    });
    // The tasks are replaced before the records are written, so that writing the records also gives the new tasks their
    // constraint for the new node. The scheduler cannot run in between.
    evict(batch, volumes, nodeId, deps);
    writeRecords(batch, records, deps);
  });
  deps.log.info({ volumes, 'node.id': nodeId }, 'assigned volumes');
  return responseWith(notices, []);
}

function responseWith(notices: Notice[], losses: DataLoss[]): AssignDataResponse {
  return create(AssignDataResponseSchema, { notices, losses });
}

/** A member may always run where its volumes are, so nothing else keeps it off the node of another member. */
export function sharedNodeWarnings(tx: ReadTransaction, nodeId: string, volumes: readonly string[]): readonly string[] {
  const node = nodeName(tx, nodeId);
  const all = withCompanions(tx, volumes);
  const harm = `the loss of ${node} would stop both, and take the writes that only they have. Choose a node without a member, or add one`;
  const present = otherMembersOn(tx, nodeId, all).map(
    ({ name, service }) => `${node} has ${name}, another member of ${memberOf(service)}: ${harm}`,
  );
  const coming = membersTiedTo(tx, all).filter((member) => member.nodeId !== nodeId);
  const together = [...Map.groupBy(coming, ({ service }) => memberKeyOf(service)).values()].flatMap(
    ([first, ...others]) =>
      others.map(
        ({ name, service }) =>
          `${node} would get ${first?.name} and ${name}, which are members of ${memberOf(service)}: ${harm}`,
      ),
  );
  return [...present, ...together];
}

/** The record of a spread service's volume must give way when each node needs its own copy. */
function withSpreadCopies(tx: ReadTransaction, record: DataRecord, request: AssignDataRequest, nowMs: number) {
  const spread = request.spread.find(({ volume }) => volume === record.volume);
  if (spread === undefined) return record;
  return spread.otherNodeIds
    .filter((id) => id !== record.nodeId && tx.get('node', id) !== undefined)
    .reduce<DataRecord>((result, id) => withLeftOn(result, id, departure(CopyCause.SCALING, nowMs)), {
      ...record,
      isUnlabelled: true,
    });
}

interface Assignment {
  readonly volume: string;
  readonly nodeId: string;
  /** What that node has; undefined if it cannot tell. */
  readonly sight: VolumeSight | undefined;
  /** What all nodes have listed. */
  readonly sights: CopySights;
}

/** Returns the record with the new node, and with the copies that are left behind. */
function assigned(tx: ReadTransaction, { volume, nodeId, sight, sights }: Assignment, nowMs: number): DataRecord {
  const why = withLastUse(tx, volume, departure(CopyCause.ASSIGN, nowMs));
  const usedNodeIds = byLastUse(tasksOfVolume(tx, volume)).map((task) => task.nodeId);
  const place = { nodeId, name: volume };
  const before = withReports(tx, dataRecord(tx, volume) ?? firstRecord(tx, volume), sights);
  const rivals = [homeCopy(before), copyAt(before, place)].flatMap((copy) => rivalsOf(before, copy));
  const home = withHomeAsItIs(tx, before, nodeId, sight);
  // Nothing is known of a volume that has taken the name of a removed one.
  const whyOfHome = wasRemoved(before) ? departure(CopyCause.UNKNOWN, undefined) : why;
  const others = [...currentCopies(home), ...rivals.filter(({ name }) => name === volume)].map((copy) => copy.nodeId);
  const left = [...new Set([...others, ...(before.nodeId === '' ? usedNodeIds : [])])]
    .filter((id) => id !== nodeId)
    .reduce((next, id) => withLeftOn(next, id, id === before.nodeId ? whyOfHome : why), home);
  const chosen = withCurrentAt(sight?.exists === false ? withoutVolume(left, copyAt(left, place)) : left, place);
  const noted = withCopy(chosen, copyAt(chosen, place), { isUncreated: sight?.exists === false });
  return withHomeChosen(recordAfterAssigning(withOutdatedOn(noted, usedNodeIds), nodeId));
}

/** Notes what has become of the current copy: it may be gone, or its node may have joined again with a new id. */
function withHomeAsItIs(
  tx: ReadTransaction,
  record: DataRecord,
  nodeId: string,
  sight: VolumeSight | undefined,
): DataRecord {
  if (wasRemoved(record)) return withOtherFiles(record);
  const isSameStamp = Boolean(sight?.stamp?.id) && sight?.stamp?.id === homeCopy(record)?.stampId;
  return isSameStamp && isNodeLost(tx, record.nodeId) ? withHomeRejoined(record, nodeId) : record;
}

/**
 * What the tasks have used so far on other nodes. If the swarm does not know that, any copy may have the latest files.
 * `outdated` are the volumes whose stamps on that node say so, whatever their records say.
 */
function lossesOf(
  tx: ReadTransaction,
  volumes: readonly string[],
  copies: readonly KnownCopy[],
  { nodeId, outdated }: { readonly nodeId: string; readonly outdated: ReadonlySet<string> },
): DataLoss[] {
  const left = [...Map.groupBy(copies, ({ volume }) => volume).values()].flatMap((ofVolume) => {
    const latest = ofVolume.filter(({ kind, isOutdated }) => kind === DataCopy_Kind.VOLUME && !isOutdated);
    const current = latest.filter(({ standing }) => standing === CopyStanding.CURRENT);
    const rivals = latest.filter(
      ({ predecessor }) => predecessor?.role === CopyRole.CURRENT || predecessor?.nodeId === nodeId,
    );
    return (current.length > 0 ? [...current, ...rivals] : latest).filter((copy) => copy.nodeId !== nodeId);
  });
  const isCurrentThere = (volume: string): boolean =>
    copies.some((copy) => copy.name === volume && copy.nodeId === nodeId && copy.standing === CopyStanding.CURRENT);
  const isKnown = (volume: string): boolean => dataRecord(tx, volume)?.isNew === false;
  const own = lossesOfCopies(left, (copy) => ({
    fate: DataLoss_Fate.LEFT_BEHIND,
    outcome: 'stays there unused',
    advice: {
      text: copy.isSeen ? 'to return to it' : `to return to it ${whenNodeReturns(tx, copy)}`,
      command: commandLine(
        argv`swarmctl data assign ${volumes} --node ${hasNamesake(tx, copy) ? 'NODE' : copy.hostname}`,
      ),
    },
    // A copy can outlive its record, and get the same id in the next one.
    request: `${nodeId} ${dataResourceOf(tx, copy.volume)?.id}`,
  }));
  return [
    ...lossesOfDirectories(copies),
    ...own,
    ...passedStandbyLosses(tx, volumes),
    ...lossesOfFellows(
      tx,
      volumes.filter((volume) => outdated.has(volume) || (isKnown(volume) && !isCurrentThere(volume))),
    ),
  ];
}

interface Consequence {
  readonly text: string;
  /** Whether the stamp on the target node says that its copy is outdated. */
  readonly isMarked: boolean;
}

/**
 * Says in a sentence which files the tasks will get on the target node. It also has that node remove any partial copy
 * from an interrupted move. If the node has rejoined under a new id, no record knows of such a copy.
 */
async function consequenceOf(target: RemoteVolume, deps: DataDeps, signal: AbortSignal): Promise<Consequence> {
  const { store } = deps;
  const { volume, nodeId, nodeName } = target;
  const record = store.view((tx) => dataRecord(tx, volume));
  const canInspect = await target.ask({ case: 'inspect', value: true }).then(
    () => true,
    (error: unknown) => {
      if (isNodeFailure(error, 'unsupported') && record?.unsettledNodeIds.includes(nodeId) !== true) return false;
      throw error;
    },
  );
  const homeNode = record && store.view((tx) => tx.get('node', record.nodeId));
  const home = record && homeName(record, homeNode);
  const nothingCopied = home === undefined || home === nodeName ? '' : ` Nothing is copied from ${home}.`;
  const saying = (text: string, isMarked = false): Consequence => ({ text: text + nothingCopied, isMarked });
  if (!canInspect) return saying(`Tasks will use the volume ${volume} of ${nodeName}, or an EMPTY one if it has none.`);
  const state = await target.settle(record);
  store.view((tx) => checkNoStrayTask(tx, target, state));
  if (!state.exists) return saying(`${nodeName} has no volume ${volume}: tasks will start on an EMPTY one.`);
  const isMarked = Boolean((await target.stampIfAble())?.stamp?.movedTo);
  const copy = await copyOn(target, deps, signal);
  const { cause = CopyCause.UNKNOWN } = copy?.departure ?? {};
  if (copy?.predecessor !== undefined || (cause !== CopyCause.UNKNOWN && cause !== CopyCause.MOVE))
    return saying(`Tasks will use the copy of ${volume} on ${nodeName}, which has ${copy?.content}.`, isMarked);
  const which = isMarked || copy?.isOutdated === true ? 'OLDER copy of' : 'volume';
  return saying(`Tasks will use the ${which} ${volume} that ${nodeName} has.`, isMarked);
}

/**
 * Asks the nodes whose stamps tell what the target's copy holds. The record alone may describe earlier files on that
 * node, as after a restore of the swarm.
 */
async function copyOn(
  { volume, nodeId }: RemoteVolume,
  deps: DataDeps,
  signal: AbortSignal,
): Promise<KnownCopy | undefined> {
  const place = { nodeId, name: volume };
  const nodeIds = deps.store.view((tx) => {
    const record = dataRecord(tx, volume);
    if (record === undefined) return [];
    // The volume may have moved several times since the record was written, and any node may have been on its way.
    if (checkOf(record)?.trouble === VolumeTrouble.OUTDATED) return tx.find('node', by.all()).map(({ id }) => id);
    return leftCopies(record).some((copy) => isAt(copy, place)) ? [nodeId] : [];
  });
  const options = { timeoutMs: URGENT_SEARCH.listMs, names: [volume] };
  const sights = sightsOf(volume, await askNodes(nodeIds, deps, signal, options));
  return deps.store.view((tx) => copiesOf(tx, volume, sights)).find((one) => isAt(one, place));
}
