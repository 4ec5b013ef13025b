import {
  create,
  DataLoss_Fate,
  Handbacks,
  nameOf,
  NodeVolumeSchema,
  type DataLoss,
  type Delivery,
  type FinishHandbackRequest,
  type HandbackOrder,
  type HandbackPlan,
} from '../../../api/index.js';
import { argv, commandLine, invalid, isSwarmError, refusal } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { withLossId } from '../../../specs/losses.js';
import { removeResource, type ReadTransaction } from '../../../store/index.js';
import { askNodes } from '../../data/manager/ask-nodes.js';
import type { DataServer } from '../../data/manager/index.js';
import { RemoteVolume } from '../../data/manager/remote-volume.js';
import { recordAfterForgetting, nodeName } from '../../data/manager/rules.js';
import { nodesIn, servicesIn } from '../../data/manager/stack-volumes.js';
import {
  asideName,
  dataRecord,
  dataResourceName,
  departureOn,
  earlierNodesOf,
  stateOfVolume,
} from '../../data/model/index.js';
import { adoptedProjects } from '../model/adopted-projects.js';
import { isUnderWay, takeovers } from '../model/takeovers.js';
import { compareVariables, missingFileWarnings, withCopiesChecked } from './handback-checks.js';
import { planHandback, recordsOfStack, type NodeAnswers } from './handback-plan.js';

type SharedData = DataServer['shared'];

/** Compose compares this label of a volume with the Compose file, and offers to delete the volume if they differ. */
const CONFIG_HASH_LABEL = 'com.docker.compose.config-hash';
const PROJECT_LABEL = 'com.docker.compose.project';

/** The Handbacks service, which gives a stack's data back to Compose. */
export function handbackService(data: SharedData): BoundService {
  return bindService(Handbacks, {
    planHandback: async ({ stack, checksNode }, { signal }) => {
      const { plan } = await askNodesAndPlan(stack, data, signal);
      const { deliveries, placeholders, refusals } = plan;
      if (!checksNode || refusals.length > 0) return plan;
      try {
        await requestHandback(plan, { deliveries, placeholders, dryRun: true }, data, signal);
        const ofVariables = await compareVariables(stack, plan, data.deps, signal);
        const notes = [...plan.notes, ...(await missingFileWarnings(plan, data.deps, signal))];
        const checked = await withCopiesChecked(stack, plan, data, signal);
        const losses = data.deps.store.view((tx) => checked.losses.map((loss) => identified(tx, loss)));
        return { ...checked, losses: [...losses, ...ofVariables], notes };
      } catch (error) {
        if (!isSwarmError(error) || signal.aborted) throw error;
        return { ...plan, refusals: [error.message] };
      }
    },
    finishHandback: async (request, { signal }) => ({ ...(await finish(request, data, signal)), removesHashes: true }),
  });
}

/** Asks the nodes for the stack's volumes, and plans the handback from their answers. */
async function askNodesAndPlan(stack: string, { deps }: SharedData, signal: AbortSignal) {
  if (stack === '') throw invalid('stack: must not be empty');
  const takeover = deps.store.view((tx) => takeovers.get(tx, stack));
  if (takeover !== undefined && isUnderWay(takeover))
    throw refusal(`stack ${stack} is still adopting its project: wait until that has ended`);
  const nodeIds = deps.store.view((tx) => [
    ...recordsOfStack(tx, stack).flatMap(nodesIn),
    adoptedProjects.get(tx, stack)?.nodeId ?? '',
  ]);
  const answers = await askNodes([...new Set(nodeIds)], deps, signal);
  // A node's list has only those anonymous volumes that have a stamp, the file that identifies a volume. A volume that
  // was just moved has no stamp yet, so the node is asked for each missing one by name.
  for (const { volume: name, nodeId } of deps.store.view((tx) => recordsOfStack(tx, stack))) {
    const listed = answers.byName.get(name) ?? [];
    const canAnswer = !answers.failures.has(nodeId) && deps.store.view((tx) => tx.get('node', nodeId)) !== undefined;
    const isListed = listed.some((one) => one.name === name && one.nodeId === nodeId);
    if (!isAnonymousName(name) || !canAnswer || isListed) continue;
    const { exists } = await new RemoteVolume(name, nodeId, deps, signal).ask({ case: 'inspect', value: true });
    if (exists) answers.byName.set(name, [...listed, { ...create(NodeVolumeSchema, { name }), nodeId }]);
  }
  return { answers, plan: deps.store.view((tx) => planHandback(tx, stack, answers, deps)) };
}

/**
 * The last step of a handback: delivers the files to where Compose expects them, and removes the data records of the
 * volumes. It can be repeated after an interruption.
 */
async function finish(request: FinishHandbackRequest, data: SharedData, signal: AbortSignal) {
  const { stack, placeholders, delivered } = request;
  const { store, log } = data.deps;
  using _ = data.locks.lock(store.view((tx) => recordsOfStack(tx, stack)).map(({ volume }) => volume));
  const { plan, answers } = await askNodesAndPlan(stack, data, signal);
  if (plan.refusals.length > 0) throw refusal(plan.refusals.join('; '));
  if (plan.moves.length > 0) throw refusal(`some volumes are not on ${plan.hostname} yet`);
  const checkStackIsGone = (tx: ReadTransaction): void => {
    const [service] = servicesIn(tx, stack);
    if (service !== undefined) throw refusal(`stack ${stack} has service ${nameOf(service)}`);
    for (const volume of plan.volumes) if (dataRecord(tx, volume) !== undefined) recordAfterForgetting(tx, volume);
  };
  const forget = (volume: string) =>
    store.update((tx) => {
      checkStackIsGone(tx);
      if (plan.volumes.includes(volume)) removeResource(tx, dataResourceName(volume));
    });
  store.view(checkStackIsGone);
  const leftBehind = await markOutdated(plan, answers, data, signal);
  const hashedVolumes = await removeHashes(plan, data, signal);
  const containerCopies = await requestHandback(plan, { stack, placeholders }, data, signal);
  const lines = containerCopies.map((aside) => `the files and the log of a replaced container are in volume ${aside}`);
  for (const delivery of plan.deliveries.filter(({ volume }) => delivered.includes(volume))) {
    const [aside] = await requestHandback(plan, { stack, deliveries: [delivery] }, data, signal);
    // The record is removed at once. Compose may write to the delivered files from now on, so a repetition of the
    // handback must not deliver them again.
    await forget(delivery.volume);
    if (!delivery.isInPlace) lines.push(deliveredLine(delivery, aside));
  }
  for (const volume of plan.volumes) await forget(volume);
  await store.update((tx) => {
    checkStackIsGone(tx);
    adoptedProjects.remove(tx, stack);
  });
  log.info({ stack, project: plan.project, 'node.id': plan.nodeId }, 'handed a stack back to Compose');
  return { lines: [...lines, ...leftBehind], hashedVolumes };
}

/**
 * Removes Compose's label `config-hash` from the volumes, and returns the names of the volumes that still have it. If
 * the hash does not match the Compose file, Compose offers to delete the volume, and a label for backups added to the
 * file is enough to change the hash. Compose accepts a volume that has no hash.
 */
async function removeHashes(plan: HandbackPlan, { deps }: SharedData, signal: AbortSignal): Promise<string[]> {
  const { nodeId, project } = plan;
  if (nodeId === '') return [];
  const isThere = (volume: string): boolean => deps.store.view((tx) => dataRecord(tx, volume))?.nodeId === nodeId;
  for (const volume of plan.volumes.filter(isThere)) {
    const remote = new RemoteVolume(volume, nodeId, deps, signal);
    // The node removes a label only from a volume with a stamp, and a volume that was just moved has none yet.
    await remote.stamp();
    const value = { label: CONFIG_HASH_LABEL, aside: asideName(volume, deps.clock.nowMs()) };
    await remote.ask({ case: 'removeLabel', value });
  }
  const { byName } = await askNodes([nodeId], deps, signal);
  return [...byName.values()]
    .flat()
    .filter(({ labels }) => labels[PROJECT_LABEL] === project && CONFIG_HASH_LABEL in labels)
    .map(({ name }) => name)
    .sort();
}

/**
 * Has the project's node deliver files to where Compose expects them, and create placeholders. A placeholder is a
 * container that never starts, and from which Compose inherits anonymous volumes. Returns the names of the volumes in
 * which the node has kept the files that it replaced.
 */
async function requestHandback(
  { project, directory, nodeId }: HandbackPlan,
  { stack = '', deliveries = [], placeholders = [], dryRun = false }: Partial<HandbackOrder>,
  { deps }: SharedData,
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (deliveries.length + placeholders.length === 0) return [];
  const node = new RemoteVolume(deliveries[0]?.volume ?? 'all', nodeId, deps, signal);
  const value = { project, stack, directory, deliveries, placeholders, dryRun };
  return (await node.ask({ case: 'handBack', value })).volumes.map(({ name }) => name);
}

/**
 * Has the volumes' earlier nodes record in the stamps of their copies that these are outdated. A stamp is the file that
 * identifies a volume on a node. The handback removes the data records, so only the stamps can tell a later deployment
 * not to use those copies. Returns a line for the user about each node with copies that a prune can delete.
 */
async function markOutdated(plan: HandbackPlan, { byName }: NodeAnswers, { deps }: SharedData, signal: AbortSignal) {
  const copies = plan.volumes.flatMap((volume) => {
    const all = (byName.get(volume) ?? []).filter(({ name }) => name === volume);
    const record = deps.store.view((tx) => dataRecord(tx, volume));
    const hasArrived = record?.nodeId === plan.nodeId && all.some(({ nodeId }) => nodeId === plan.nodeId);
    return hasArrived ? all.filter(({ nodeId }) => earlierNodesOf(record).includes(nodeId)) : [];
  });
  for (const { name, nodeId } of copies) {
    const record = deps.store.view((tx) => dataRecord(tx, name));
    await new RemoteVolume(name, nodeId, deps, signal).stampIfAble(
      plan.hostname,
      record && departureOn(record, nodeId),
    );
  }
  const prunable = copies.filter(({ directory, hasDriver }) => directory === '' && !hasDriver);
  return [...Map.groupBy(prunable, ({ nodeId }) => nodeId)].map(([nodeId, own]) => {
    const node = deps.store.view((tx) => nodeName(tx, nodeId));
    const prune = commandLine(argv`swarmctl data prune ${own.map(({ name }) => name)} --node ${node}`);
    return `${node} keeps outdated copies; to delete them: ${prune}`;
  });
}

function deliveredLine({ volume, to }: Delivery, aside: string | undefined): string {
  const done =
    to.case === 'directory'
      ? `${to.value} has the current files`
      : `copied volume ${volume} to ${to.value}, and kept both`;
  return aside === undefined ? done : `${done}; the earlier files are in volume ${aside}`;
}

/** The user must name what Compose will not see. A copy that is set aside only makes room for the current files. */
function identified(tx: ReadTransaction, loss: DataLoss): DataLoss {
  return loss.id !== '' || loss.fate === DataLoss_Fate.SET_ASIDE
    ? loss
    : withLossId(loss, stateOfVolume(tx, loss.name));
}
