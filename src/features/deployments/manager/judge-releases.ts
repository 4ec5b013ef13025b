import { DeployedService_State, Release_Step, type DeployedService } from '../../../api/index.js';
import { hasReleaseFailed, releaseFailureText } from '../../stacks/model/index.js';
import { isSplit } from './releases/shares.js';

const { WORKING, WAITING, FAILED, HELD_BACK, OVERTAKEN } = DeployedService_State;

/** Adds what the releases say to the judged entries: a verdict, a comparison in progress, and the workers that wait. */
export function judgeReleases(entries: readonly DeployedService[]): readonly DeployedService[] {
  const holders = new Map(
    entries.flatMap((entry) =>
      entry.release && isSplit(entry.release) ? entry.release.workerIds.map((id) => [id, entry] as const) : [],
    ),
  );
  return entries.map((entry) => {
    const { release, state } = entry;
    if (release !== undefined && hasReleaseFailed(entry) && state !== OVERTAKEN)
      return withVerdict(entry, FAILED, releaseFailureText(release));
    if (state !== WORKING) return entry;
    const holder = holders.get(entry.serviceId);
    if (holder !== undefined) {
      const hasFailed = holder.state === FAILED || hasReleaseFailed(holder);
      return withVerdict(entry, hasFailed ? HELD_BACK : WAITING, `waits for the trial of ${holder.name}`);
    }
    const isCompared = release?.isHeld || release?.step === Release_Step.TRIAL || release?.step === Release_Step.DOUBT;
    return isCompared && entry.endedTaskIds.length === 0
      ? withVerdict(entry, WORKING, 'comparing its requests with those of the old version')
      : entry;
  });
}

function withVerdict(entry: DeployedService, state: DeployedService_State, reason: string): DeployedService {
  return { ...entry, state, reason, maskedReason: reason };
}
