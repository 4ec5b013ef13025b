import type { DataLoss, MoveDataResponse } from '../../../api/index.js';
import { Code, isSwarmError, listOf, SwarmError, within } from '../../../base/index.js';
import type { Report } from '../../../features/connection.js';
import { movedReplicas } from '../../../features/data/client/moved-replicas.js';
import {
  listVolumes,
  moveVolumes,
  outageMsOf,
  UNLESS_SWITCHED,
  type MoveEvent,
} from '../../../features/data/client/volumes.js';
import type { FollowOptions } from '../../../features/deployments/client/follow-service.js';
import { asStep, followAsStep, type ShowStep } from '../as-step.js';
import { readVolumeNames } from '../names.js';
import { copyProgress, roundedTime } from '../render/copy-progress.js';
import type { Session } from '../session.js';

type MoveRequest = Parameters<typeof moveVolumes>[1];

interface MoveOptions {
  readonly detach?: boolean;
  readonly isResult?: boolean;
  /** The copies whose fate the command has told already. The move does not warn of them again. */
  readonly told?: readonly DataLoss[];
}

/**
 * Runs one move, and waits for its tasks.
 * @param isResult whether the move is all that the command does. Otherwise, its summary is a detail.
 */
export async function moveAndShow(
  session: Session,
  request: MoveRequest,
  nodeName: string,
  { detach = false, isResult = false, told = [] }: MoveOptions = {},
): Promise<void> {
  const { report } = session;
  const label = listOf((request.volumes ?? []).map(await readVolumeNames(session)));
  const moving = asStep(session, { label, done: `moved to ${nodeName}`, prefix: '' }, (show) =>
    move(session, request, nodeName, progressShower(session, show, told)),
  );
  const moved = await session.timeLimit.waitingFor(`the move to ${nodeName}`, moving).catch(async (error: unknown) => {
    const isTimeUp = isSwarmError(error, Code.DEADLINE_EXCEEDED) && session.timeLimit.leftMs === 0;
    const standing = isTimeUp ? await placesAfterTimeout(session, request) : [];
    report.explain({ interruption: `interrupted; ${UNLESS_SWITCHED}`, standing });
    throw error;
  });
  const switchedMs = session.clock.monotonicMs();
  for (const aside of moved.asides)
    report.warn(`the replaced files are kept in volume ${aside} on ${nodeName}: see swarmctl data ls`);
  const places = moved.volumes.map((volume) => `${volume} is on ${nodeName}`);
  for (const serviceId of detach ? [] : moved.serviceIds) {
    await followAsStep(session, serviceId, restartAfterMove(moved.volumes), { isMinor: true }).catch(
      (error: unknown) => {
        report.explain({ standing: places });
        throw error;
      },
    );
  }
  const outage = await outageLines(session, moved, detach ? undefined : switchedMs);
  if (isResult) {
    await report.settle();
    await session.print(places.join('\n'));
    await session.report.notes(outage);
  } else await report.detail(...places, ...outage);
}

/** How to wait for the tasks that a move of the volumes has restarted. */
export function restartAfterMove(volumes: readonly string[]): FollowOptions {
  return { aim: 'restart', partOf: (view) => movedReplicas(view, volumes) };
}

async function placesAfterTimeout(session: Session, { volumes = [], nodeId }: MoveRequest): Promise<string[]> {
  const listed = await listVolumes(session, false).catch(() => []);
  const places = listed
    .filter(({ name }) => volumes.includes(name))
    .map((one) => `${one.name} ${one.nodeId === nodeId ? 'has arrived' : 'stays'} on ${one.hostname}`);
  return [`the move is cancelled; ${places.length > 0 ? places.join(', ') : UNLESS_SWITCHED}`];
}

/** The time limit alone would let the move go on for a while, as it does for waits that report a last state. */
async function move(
  session: Session,
  request: MoveRequest,
  nodeName: string,
  onEvent: Report<MoveEvent>,
): Promise<MoveDataResponse> {
  const { clock, timeLimit, data } = session;
  const run = (signal: AbortSignal) => moveVolumes({ data, stream: { ...session.stream, signal } }, request, onEvent);
  if (timeLimit.leftMs === Infinity) return run(session.signal);
  return within(clock, timeLimit.leftMs, session.signal, run).catch((error: unknown) => {
    if (!isSwarmError(error, Code.DEADLINE_EXCEEDED) || timeLimit.leftMs > 0) throw error;
    throw new SwarmError(error.code, `gave up waiting for the move to ${nodeName}: --timeout covers the whole command`);
  });
}

function progressShower(session: Session, show: ShowStep, told: readonly DataLoss[]): Report<MoveEvent> {
  const isNews = ({ name, hostname }: DataLoss): boolean =>
    !told.some((one) => one.name === name && one.hostname === hostname);
  const startsMs = new Map<string, number>();
  return (event) => {
    if (event.kind === 'losses') return session.report.warnOfLosses(event.losses.filter(isNews));
    if (event.kind === 'warning') return session.report.warn(event.text);
    const { step, bytes, totalBytes } = event;
    const nowMs = session.clock.monotonicMs();
    if (!startsMs.has(step)) startsMs.set(step, nowMs);
    const elapsedMs = nowMs - (startsMs.get(step) ?? nowMs);
    return show(step, { amount: bytes === 0n ? '' : copyProgress(bytes, totalBytes, elapsedMs) });
  };
}

/** @param switchedMs undefined if the command has not waited for the tasks. */
async function outageLines(session: Session, moved: MoveDataResponse, switchedMs?: number): Promise<string[]> {
  if (moved.stoppedMs === undefined) return [];
  const stoppedMs = Number(moved.stoppedMs);
  const outageMs = switchedMs === undefined ? undefined : await outageMsOf(session, moved);
  if (outageMs === undefined)
    return [`the outage has lasted ${roundedTime(stoppedMs)} so far, and ends when the tasks run`];
  // The times of tasks are exact, unless a manager's clock has jumped.
  const observedMs = stoppedMs + session.clock.monotonicMs() - (switchedMs ?? 0);
  return [`the outage lasted ${roundedTime(outageMs < stoppedMs ? observedMs : Math.min(outageMs, observedMs))}`];
}
