import { explainStockLeader, shownNodeName, type Node, type VolumeMove } from '../../../api/index.js';
import { Code, humanSize, isSwarmError, listOf, refusal } from '../../../base/index.js';
import { recordedVolumes } from '../../../features/data/client/node-volumes.js';
import {
  previewsAdvice,
  volumesToDrain,
  type DrainedPreviews,
} from '../../../features/previews/client/drained-previews.js';
import { resolveNode, resolveReadyNode } from '../../../features/resolve.js';
import { followAsStep } from '../as-step.js';
import { confirm } from '../confirm.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { moveAndShow, restartAfterMove } from './data-move.js';
import { removalSteps } from './removal-steps.js';

const COLUMNS = [
  { title: 'Volumes', weight: 4 },
  { title: 'Size', weight: 2 },
  { title: 'To', weight: 3 },
  { title: 'Services', weight: 1 },
];

export interface MoveDataFlags {
  readonly to?: readonly string[];
  readonly plan?: boolean;
  readonly yes?: boolean;
  readonly timeout?: string;
}

/**
 * Moves the volumes of a node, and then drains it. The node stays active until then, because a failed move must be able
 * to start its tasks there again. The volumes' records are the only state, so a repeated command continues.
 */
export async function drainWithData(
  session: Session,
  given: string,
  flags: MoveDataFlags,
  drain: () => Promise<void>,
): Promise<void> {
  const node = await resolveNode(session, given);
  const targetIds = await Promise.all((flags.to ?? []).map(async (to) => (await resolveReadyNode(session, to)).id));
  if (targetIds.includes(node.id)) throw new UsageError(`--to: name another node than ${given}, which is drained`);
  const { previews } = await volumesToDrain(session, node);
  const { moves, movedServiceIds } = await session.data
    .planDrain({ nodeId: node.id, targetIds, stayingVolumes: [...previews.volumes] }, session.stream)
    .catch(explainStockLeader('move the volumes of a node in a drain'));
  await showPlan(session, node, moves);
  await notePreviews(session, node, previews);
  if (flags.plan === true) return;
  if (moves.length > 0 && flags.yes !== true) await confirm(session, `Move these volumes, and drain ${given}?`);
  const movedEarlier = (await recordedVolumes(session))
    .filter(({ earlierHostnames }) => earlierHostnames.includes(node.description?.hostname ?? ''))
    .map(({ name }) => name);
  let isMoving = true;
  try {
    for (const { volumes, nodeId, hostname, replace } of moves)
      await moveAndShow(session, { volumes, nodeId, replace }, hostname);
    isMoving = false;
    await checkNothingLeft(session, node);
    await drain();
    await checkNothingLeft(session, node);
    // Until a service has run on its copy, the old node's files may still be needed.
    for (const id of movedServiceIds) await followAsStep(session, id, restartAfterMove(movedEarlier));
  } catch (error) {
    // The same plan would be refused again. Other failures, such as a timeout, may pass.
    const isRefused = isMoving && isSwarmError(error, Code.FAILED_PRECONDITION);
    const next = isRefused ? 'correct that first, or choose other nodes with --to' : 'to continue, repeat this command';
    session.report.explain({ next: { text: `do not remove node ${given} yet; ${next}` } });
    throw error;
  }
  const { nodes } = await session.control.listNodes({}, session.call);
  await session.report.result(removalSteps(node, given, nodes, session.flags), { isOutput: true });
}

export async function notePreviews(session: Session, node: Node, previews: DrainedPreviews): Promise<void> {
  const advice = previewsAdvice(node, previews);
  if (advice !== undefined) await session.report.note(advice.text, ...advice.remedies);
}

/** @throws if a volume fits nowhere. */
async function showPlan(session: Session, node: Node, moves: readonly VolumeMove[]): Promise<void> {
  const rows = moves.map(({ volumes, sizeBytes, hostname, services }) => [
    volumes.join(', '),
    sizeBytes === undefined ? 'unknown' : humanSize(sizeBytes),
    hostname || 'no node fits',
    services.join(', '),
  ]);
  if (rows.length === 0) await session.report.note(`node ${shownNodeName(node)} has no volumes to move`);
  else await session.print(session.table(COLUMNS, rows));
  const stuck = moves.filter(({ nodeId }) => nodeId === '');
  for (const { volumes, refusals } of stuck) {
    const reasons = refusals.length > 0 ? refusals : ['the swarm has no other node: add one with swarmctl node add'];
    await session.report.tell(reasons.map((reason) => `${listOf(volumes)}: ${reason}`));
  }
  if (stuck.length === 0) return;
  throw refusal(`no node fits ${listOf(stuck.flatMap(({ volumes }) => volumes))}, so nothing was changed`);
}

async function checkNothingLeft(session: Session, node: Node): Promise<void> {
  const { recorded } = await volumesToDrain(session, node);
  const name = shownNodeName(node);
  if (recorded.length > 0) throw refusal(`node ${name} still has ${listOf(recorded.map((volume) => volume.name))}`);
}
