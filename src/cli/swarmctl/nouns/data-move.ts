import { oneLine } from '../../../base/index.js';
import { moveVolumes, outageMsOf, UNLESS_SWITCHED, type MoveEvent } from '../../../features/data/client/volumes.js';
import type { Report } from '../../../features/connection.js';
import { copyProgress, roundedTime } from '../render/copy-progress.js';
import { redraw } from '../render/redraw.js';
import { followService } from '../service/follow.js';
import type { Session } from '../session.js';

/** Time between two lines about the same step, where they cannot be redrawn. */
const LINE_PERIOD_MS = 5_000;

/** Runs one move, waits for its tasks, and prints the length of their outage. Returns the ids of their services. */
export async function moveAndShow(
  session: Session,
  request: Parameters<typeof moveVolumes>[1],
  nodeName: string,
  { detach = false }: { readonly detach?: boolean | undefined } = {},
): Promise<readonly string[]> {
  const moving = moveVolumes(session, request, moveProgress(session));
  const moved = await session.timeLimit.waitingFor(`the move to ${nodeName}`, moving).catch(async (error: unknown) => {
    if (session.signal.aborted) await session.note(`swarmctl: interrupted; ${UNLESS_SWITCHED}`);
    throw error;
  });
  const switchedMs = session.clock.monotonicMs();
  for (const volume of moved.volumes) await session.print(`${volume} is on ${nodeName}`);
  for (const aside of moved.asides)
    await session.note(oneLine(`the replaced files are kept in volume ${aside} on ${nodeName}: see swarmctl data ls`));
  const awaited = detach ? [] : moved.serviceIds;
  for (const serviceId of awaited) await followService(session, serviceId, { aim: 'restart' });
  if (moved.stoppedMs === undefined) return moved.serviceIds;
  const [stoppedMs, outageMs] = [Number(moved.stoppedMs), detach ? undefined : await outageMsOf(session, moved)];
  // The times of tasks are exact, unless a manager's clock has jumped.
  const observedMs = stoppedMs + session.clock.monotonicMs() - switchedMs;
  await session.note(
    outageMs === undefined
      ? `the outage has lasted ${roundedTime(stoppedMs)} so far, and ends when the tasks run`
      : `the outage lasted ${roundedTime(outageMs < stoppedMs ? observedMs : Math.min(outageMs, observedMs))}`,
  );
  return moved.serviceIds;
}

function moveProgress(session: Session): Report<MoveEvent> {
  const width = session.terminal.errorColumns;
  let shown = { step: '', atMs: 0 };
  const startsMs = new Map<string, number>();
  return async ({ step, bytes, totalBytes }) => {
    const atMs = session.clock.monotonicMs();
    const startMs = startsMs.get(step) ?? atMs;
    startsMs.set(step, startMs);
    const isSame = step === shown.step;
    if (isSame && width === undefined && (bytes === 0n || atMs - shown.atMs < LINE_PERIOD_MS)) return;
    const progress = copyProgress(bytes, totalBytes, atMs - startMs);
    const line = session.hinted(oneLine(isSame && bytes > 0n ? `${step}: ${progress}` : step));
    await session.terminal.writeError(redraw(isSame && width !== undefined ? 1 : 0, [line], width));
    shown = { step, atMs };
  };
}
