import {
  create,
  Handbacks,
  nameOf,
  NodeVolumeSchema,
  type Delivery,
  type FinishHandbackRequest,
  type HandbackOrder,
  type HandbackPlan,
} from '../../../api/index.js';
import { argv, commandLine, invalid, isSwarmError, refusal } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { removeResource, type ReadTransaction } from '../../../store/index.js';
import type { DataServer } from '../../data/manager/index.js';
import { RemoteVolume } from '../../data/manager/remote-volume.js';
import { afterForgetting, nodeName } from '../../data/manager/rules.js';
import { askNodes, nodesIn, servicesIn } from '../../data/manager/stack-volumes.js';
import { asideName, dataRecord, dataResourceName } from '../../data/model/index.js';
import { adoptedProjects } from '../model/adopted-projects.js';
import { isUnderWay, takeovers } from '../model/takeovers.js';
import { compareVariables, withCopiesChecked } from './handback-checks.js';
import { isCurrentRelease, planHandback, recordsOfStack, type NodeAnswers } from './handback-plan.js';

type Data = DataServer['shared'];

/** Compose compares this label of a volume with its file, and offers to delete the volume if they differ. */
const CONFIG_HASH_LABEL = 'com.docker.compose.config-hash';
const PROJECT_LABEL = 'com.docker.compose.project';

export function handbackService(data: Data): BoundService {
  return bindService(Handbacks, {
    planHandback: async ({ stack, checksNode }, { signal }) => {
      const { plan } = await look(stack, data, signal);
      const { deliveries, placeholders, refusals } = plan;
      if (!checksNode || refusals.length > 0) return plan;
      try {
        await order(plan, { deliveries, placeholders, dryRun: true }, data, signal);
        const variableWarnings = await compareVariables(stack, plan, data.deps, signal);
        return { ...(await withCopiesChecked(plan, data.deps, signal)), variableWarnings };
      } catch (error) {
        if (!isSwarmError(error) || signal.aborted) throw error;
        return { ...plan, refusals: [error.message] };
      }
    },
    finishHandback: async (request, { signal }) => ({ ...(await finish(request, data, signal)), removesHashes: true }),
  });
}

async function look(stack: string, { deps }: Data, signal: AbortSignal) {
  if (stack === '') throw invalid('stack: must not be empty');
  const takeover = deps.store.view((tx) => takeovers.get(tx, stack));
  if (takeover !== undefined && isUnderWay(takeover))
    throw refusal(`stack ${stack} is still taking over its project: wait until that has ended`);
  const nodeIds = deps.store.view((tx) => [
    ...recordsOfStack(tx, stack).flatMap(nodesIn),
    adoptedProjects.get(tx, stack)?.nodeId ?? '',
  ]);
  const answers = await askNodes([...new Set(nodeIds)], deps, signal);
  // A list has only those anonymous volumes that have a stamp, which one that has just arrived lacks.
  for (const { volume: name, nodeId } of deps.store.view((tx) => recordsOfStack(tx, stack))) {
    const listed = answers.byName.get(name) ?? [];
    const canAnswer = !answers.failures.has(nodeId) && deps.store.view((tx) => tx.get('node', nodeId)) !== undefined;
    if (!isAnonymousName(name) || !canAnswer || listed.some((one) => one.name === name && one.nodeId === nodeId))
      continue;
    const { exists } = await new RemoteVolume(name, nodeId, deps, signal).ask({ case: 'inspect', value: true });
    if (exists) answers.byName.set(name, [...listed, { ...create(NodeVolumeSchema, { name }), nodeId }]);
  }
  return { answers, plan: deps.store.view((tx) => planHandback(tx, stack, answers, deps)) };
}

async function finish(request: FinishHandbackRequest, data: Data, signal: AbortSignal) {
  const { stack, placeholders, delivered } = request;
  const { store, log } = data.deps;
  using _ = data.claims.claim(store.view((tx) => recordsOfStack(tx, stack)).map(({ volume }) => volume));
  const { plan, answers } = await look(stack, data, signal);
  if (plan.refusals.length > 0) throw refusal(plan.refusals.join('; '));
  if (plan.moves.length > 0) throw refusal(`some volumes are not on ${plan.hostname} yet`);
  const check = (tx: ReadTransaction): void => {
    const [service] = servicesIn(tx, stack);
    if (service !== undefined) throw refusal(`stack ${stack} has service ${nameOf(service)}`);
    for (const volume of plan.volumes) if (dataRecord(tx, volume) !== undefined) afterForgetting(tx, volume);
  };
  const forget = (volume: string) =>
    store.update((tx) => {
      check(tx);
      if (plan.volumes.includes(volume)) removeResource(tx, dataResourceName(volume));
    });
  store.view(check);
  const leftBehind = await markOutdated(plan, answers, data, signal);
  const hashedVolumes = await removeHashes(plan, data, signal);
  const ofContainers = await order(plan, { stack, placeholders }, data, signal);
  const lines = ofContainers.map((aside) => `the files and the log of a replaced container are in volume ${aside}`);
  for (const delivery of plan.deliveries.filter(({ volume }) => delivered.includes(volume))) {
    const [aside] = await order(plan, { stack, deliveries: [delivery] }, data, signal);
    // Compose may write from now on, so no repetition must deliver it again.
    await forget(delivery.volume);
    if (!delivery.isInPlace) lines.push(deliveredLine(delivery, aside));
  }
  for (const volume of plan.volumes) await forget(volume);
  await store.update((tx) => {
    check(tx);
    adoptedProjects.remove(tx, stack);
  });
  log.info({ stack, project: plan.project, 'node.id': plan.nodeId }, 'handed a stack back to Compose');
  return { lines: [...lines, ...leftBehind], hashedVolumes };
}

/**
 * A label for backups is enough to change the hash that Compose expects, and it accepts a volume without one as it is.
 * Returns the volumes of the project that keep theirs.
 */
async function removeHashes(plan: HandbackPlan, { deps }: Data, signal: AbortSignal): Promise<string[]> {
  const { nodeId, project } = plan;
  if (nodeId === '') return [];
  const canRemove = deps.store.view((tx) => isCurrentRelease(tx, nodeId));
  const isThere = (volume: string): boolean => deps.store.view((tx) => dataRecord(tx, volume))?.nodeId === nodeId;
  for (const volume of canRemove ? plan.volumes.filter(isThere) : []) {
    const remote = new RemoteVolume(volume, nodeId, deps, signal);
    // The removal needs a stamp, which a volume that has just arrived lacks.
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

/** Returns the volumes in which the node has put files aside. */
async function order(
  { project, directory, nodeId }: HandbackPlan,
  { stack = '', deliveries = [], placeholders = [], dryRun = false }: Partial<HandbackOrder>,
  { deps }: Data,
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (deliveries.length + placeholders.length === 0) return [];
  const node = new RemoteVolume(deliveries[0]?.volume ?? 'all', nodeId, deps, signal);
  const value = { project, stack, directory, deliveries, placeholders, dryRun };
  return (await node.ask({ case: 'handBack', value })).volumes.map(({ name }) => name);
}

/** Without a record, only its stamp tells a later deployment that a copy is outdated. Returns a line for each node. */
async function markOutdated(plan: HandbackPlan, { byName }: NodeAnswers, { deps }: Data, signal: AbortSignal) {
  const copies = plan.volumes.flatMap((volume) => {
    const all = (byName.get(volume) ?? []).filter(({ name }) => name === volume);
    const { earlierNodeIds = [], nodeId: current } = deps.store.view((tx) => dataRecord(tx, volume)) ?? {};
    const hasArrived = current === plan.nodeId && all.some(({ nodeId }) => nodeId === current);
    return hasArrived ? all.filter(({ nodeId }) => earlierNodeIds.includes(nodeId)) : [];
  });
  for (const { name, nodeId } of copies) await new RemoteVolume(name, nodeId, deps, signal).stampIfAble(plan.hostname);
  return [...Map.groupBy(copies, ({ nodeId }) => nodeId)].map(([nodeId, own]) => {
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
