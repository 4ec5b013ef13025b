import {
  DataLoss_Kind,
  isOnNode,
  isRunnable,
  nameOf,
  nodeName,
  type DataLoss,
  type Node,
  type Service,
} from '../../../../api/index.js';
import { argv, commandLine } from '../../../../base/index.js';
import { mayRunOn } from '../../../../specs/constraints.js';
import { DATA_KEEP_LABEL } from '../../../../specs/labels.js';
import { lossOfKind } from '../../../../specs/losses.js';
import {
  byLastUse,
  dataRecord,
  hasCopyOnEachNode,
  homeOfSpread,
  localVolumesOf,
  nodesLeftByScaling,
  nodeTrouble,
  spreadNodesOf,
  spreadRecord,
  spreadVolumes,
  volumePatterns,
} from '../../../data/model/index.js';
import { problemWith, writtenServices, type Change, type Problem } from './change.js';
import { leftCopy } from './left-copy.js';

/** A volume of which each node has its own copy before or after a change of its service. */
interface SpreadChange {
  readonly volume: string;
  readonly old: Service;
  readonly next: Service;
}

/** Finds replicas of a spread service that get other copies of a volume, and copies that lose their replicas. */
export function changedCopies(change: Change): readonly Problem[] {
  return writtenServices(change).flatMap(({ old: deployed, next }) => {
    if (replicasOf(next) === 0) return [];
    // A new service finds the copies of a removed one, as a stopped service finds its own.
    const old = deployed ?? withoutReplicas(next);
    return volumesWithCopies(change, old, next).flatMap((volume) => problemsOf(change, { volume, old, next }));
  });
}

/** Whether the service's nodes may have copies of a volume before or after the change, so that its tasks' places matter. */
export function changesCopies(old: Service, next: Service): boolean {
  const hasCopies = spreadVolumes(old).length + spreadVolumes(next).length > 0;
  return hasCopies && replicasOf(next) > 0;
}

function withoutReplicas(service: Service): Service {
  const { spec } = service;
  if (spec?.mode.case !== 'replicated') return service;
  return { ...service, spec: { ...spec, mode: { ...spec.mode, value: { ...spec.mode.value, replicas: 0n } } } };
}

function volumesWithCopies({ tx }: Change, old: Service, next: Service): readonly string[] {
  const earlier = new Set(volumePatterns(old));
  const kept = volumePatterns(next).filter((volume) => earlier.has(volume));
  const spread = new Set([...spreadVolumes(old), ...spreadVolumes(next)]);
  return kept.filter((volume) => {
    const record = dataRecord(tx, volume);
    // A record that a user has made keeps all replicas on its node.
    if (record !== undefined && !record.isUnlabelled) return false;
    const isResumed = replicasOf(old) === 0 && record !== undefined && nodesLeftByScaling(record).length > 0;
    return isResumed || spread.has(volume);
  });
}

function problemsOf(change: Change, spread: SpreadChange): readonly Problem[] {
  const { tx } = change;
  const { volume, old, next } = spread;
  const service = nameOf(next);
  const home = dataRecord(tx, volume)?.nodeId ?? homeOfSpread(spreadRecord(tx, volume), (id) => tx.get('node', id));
  const returnsHome = home !== undefined && !hasCopyOnEachNode(next, volume);
  const before = nodesBefore(change, spread);
  const after = returnsHome ? new Set([home]) : nodesAfter(change, old);
  const losses = [...before]
    .filter((nodeId) => after !== undefined && !after.has(nodeId))
    .flatMap((nodeId) => lossOnNode(change, spread, nodeId, before) ?? []);
  const problems: Problem[] = losses.map((loss) => ({ service, text: loss.text, loss }));
  const node = tx.get('node', home ?? '');
  if (node === undefined) return problems;
  problems.push(...secondCopy(change, spread, node, after));
  const trouble = nodeTrouble(node);
  if (returnsHome && trouble !== undefined && replicasOf(old) > 1) {
    const assign = commandLine(argv`swarmctl data assign ${volume} --node NODE`);
    const text = `${service} will wait for its first copy of volume ${volume} on ${nodeName(node)}, which is ${trouble}: to continue with another, run ${assign}`;
    problems.push({ service, text });
  }
  return problems;
}

/**
 * Finds a volume with files on one node, beside which a replica on another node would get an empty one. Once there are
 * several copies, further replicas change nothing in kind.
 */
function secondCopy(
  { tx, facts }: Change,
  { volume, old, next }: SpreadChange,
  home: Node,
  after: ReadonlySet<string> | undefined,
): readonly Problem[] {
  if (!spreadVolumes(next).includes(volume)) return [];
  const service = nameOf(next);
  const [record, spread] = [dataRecord(tx, volume), spreadRecord(tx, volume)];
  const begins = !spreadVolumes(old).includes(volume);
  const others = record === undefined ? spreadNodesOf(tx, volume) : nodesLeftByScaling(record);
  const only = `only replicas of ${service} on ${nodeName(home)} would have the files of volume ${volume}`;
  if (others.some((id) => id !== home.id))
    return begins
      ? [{ service, text: `${only}: others get their own copies, as earlier replicas have left them` }]
      : [];
  const leavesHome = after === undefined ? begins : [...after].some((id) => id !== home.id);
  // A record without uses is a deployment's claim on one of the copies that the nodes have, and there may be others.
  const single = record ?? spread;
  const hasFiles =
    (single?.isNew === false && single.uses.length > 0) ||
    byLastUse(facts.tasks).some((task) => localVolumesOf(task).includes(volume));
  if (!leavesHome || !hasFiles) return [];
  const remedy =
    'to share the files, remove max_replicas_per_node and preferences; ' +
    `if they are a cache, add the label ${DATA_KEEP_LABEL}=false`;
  return [problemWith(service, lossOfKind(DataLoss_Kind.OUTAGE, volume, `${only}: others would start EMPTY`, remedy))];
}

/** The nodes whose copies the service uses. If it has no replicas, they are those whose copies it has used. */
function nodesBefore({ tx, facts }: Change, { volume, old }: SpreadChange): ReadonlySet<string> {
  const record = dataRecord(tx, volume);
  if (record === undefined) return new Set(placedTasks(facts.tasks, old).map(({ nodeId }) => nodeId));
  return new Set([record.nodeId, ...(replicasOf(old) === 0 ? nodesLeftByScaling(record) : [])]);
}

/** The nodes on which the service will have tasks. Undefined if that was not planned. */
function nodesAfter({ facts, forecasts }: Change, old: Service): ReadonlySet<string> | undefined {
  const slots = forecasts.get(nameOf(old))?.slots ?? [];
  if (slots.length === 0) return undefined;
  const stopped = new Set(slots.flatMap(({ stops }) => stops.map(({ taskId }) => taskId)));
  const kept = placedTasks(facts.tasks, old).filter(({ id }) => !stopped.has(id));
  return new Set([...kept.map(({ nodeId }) => nodeId), ...slots.flatMap(({ start }) => start?.nodeId ?? [])]);
}

function lossOnNode(
  change: Change,
  { volume, old, next }: SpreadChange,
  nodeId: string,
  before: ReadonlySet<string>,
): DataLoss | undefined {
  const service = nameOf(next);
  const known = spreadNodesOf(change.tx, volume);
  // New replicas go to nodes with copies. If other nodes have copies too, they may not choose this one.
  const isUndoneByScaling = replicasOf(next) < replicasOf(old) && known.every((id) => before.has(id));
  const command = commandLine(argv`swarmctl service scale ${`${service}=${replicasOf(old)}`}`);
  const advice = isUndoneByScaling ? { text: 'to use it again', command } : undefined;
  const outcome = `no replica of ${service} will use it`;
  const isSentAway =
    replicasOf(old) > 0 && replicasOf(next) >= replicasOf(old) && !mayStayOn(change.tx.get('node', nodeId), next);
  if (isSentAway)
    return leftCopy(change, { volume, nodeId }, outcome, { text: 'to keep it, let it run on that node', command: '' });
  const loss = leftCopy(change, { volume, nodeId }, outcome, advice);
  return loss && { ...loss, kind: DataLoss_Kind.REPLICA };
}

function mayStayOn(node: Node | undefined, { spec }: Service): boolean {
  return node === undefined || mayRunOn(node, spec?.task?.placement?.constraints);
}

function placedTasks(tasks: Change['facts']['tasks'], { id }: Service) {
  return tasks.filter((task) => task.serviceId === id && isOnNode(task) && isRunnable(task));
}

export function replicasOf({ spec }: Service): number {
  return spec?.mode.case === 'replicated' ? Number(spec.mode.value.replicas) : 0;
}
