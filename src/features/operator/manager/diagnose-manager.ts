import {
  minuteText,
  msFromDuration,
  msFromTimestamp,
  type Examination,
  type MemberExamination,
} from '../../../api/index.js';
import { argv, DAY_MS, remedy, SECOND_MS } from '../../../base/index.js';
import type { Diagnosis } from './diagnosis.js';

/** Above this difference between clocks, the times of tasks and logs are misleading. */
const CLOCK_DIFFERENCE_MS_MAX = 500;

/** Nodes renew after half to four fifths of the validity (SwarmKit). With less left than this, renewal has failed. */
const CERTIFICATE_SHARE_MIN = 0.2;

/** Leaves time to plan the rotation of a root. */
const ROOT_WARNING_MS = 180 * DAY_MS;

/** A good disk syncs within a few milliseconds. Above this, heartbeats begin to suffer. */
const SYNC_MEDIAN_MS_MAX = 50;

/** Elections take about a second, so a sync this long may cause one. */
const SYNC_MAX_MS_MAX = 1_000;

const FREE_BYTES_WARNING = 2n ** 30n;

/** Less than what a snapshot and some segments of the log need. */
const FREE_BYTES_CRITICAL = 128n * 2n ** 20n;

/** An event loop that is blocked this long nearly misses heartbeats. */
const LOOP_DELAY_MS_MAX = 500;

/** What is known about a manager besides its own response. */
export interface ManagerContext {
  readonly nowMs: number;
  readonly name: string;
  /** Absent for the manager that was asked. */
  readonly clockDifference: MemberExamination['clockDifference'];
}

type Draft = Omit<Diagnosis, 'subject'>;

/** Finds what is wrong with one manager's certificates, clock, disk and keys. */
export function diagnoseManager(examination: Examination, context: ManagerContext): readonly Diagnosis[] {
  const drafts = [
    ...certificate(examination, context),
    ...root(examination, context),
    ...clock(context),
    ...disk(examination, context),
    ...loop(examination, context),
    ...lock(examination, context),
    ...otherHistory(examination, context),
  ];
  return drafts.map((draft) => ({ ...draft, subject: context.name }));
}

function certificate(examination: Examination, { nowMs, name }: ManagerContext): readonly Draft[] {
  const expiresMs = msFromTimestamp(examination.certificateExpires);
  const beginsMs = msFromTimestamp(examination.certificateBegins);
  const leftMs = expiresMs - nowMs;
  if (examination.certificateExpires === undefined || leftMs > (expiresMs - beginsMs) * CERTIFICATE_SHARE_MIN)
    return [];
  const isOver = leftMs <= 0;
  return [
    {
      severity: isOver ? 'critical' : 'warning',
      code: isOver ? 'certificate-expired' : 'certificate-expires',
      what: `the certificate of manager ${name} ${isOver ? 'expired' : 'expires'} ${when(expiresMs)}`,
      why: isOver
        ? 'no other node accepts it any more'
        : 'it should have been renewed by now, so renewing does not work',
      ...(isOver
        ? remedy(
            'check its clock',
            'if no other manager works, keep the state of the swarm by running there:',
            argv`docker swarm init --force-new-cluster`,
            'only if other managers have a quorum, erase its state with',
            argv`docker swarm leave --force`,
            'and join again with',
            argv`docker swarm join --token TOKEN MANAGER`,
          )
        : remedy('look for "renew" in its log, and check that a leader is there to sign')),
    },
  ];
}

function root(examination: Examination, { nowMs, name }: ManagerContext): readonly Draft[] {
  const expiresMs = msFromTimestamp(examination.rootExpires);
  if (examination.rootExpires === undefined || expiresMs - nowMs > ROOT_WARNING_MS) return [];
  const isOver = expiresMs <= nowMs;
  return [
    {
      severity: isOver ? 'critical' : 'warning',
      code: isOver ? 'root-expired' : 'root-expires',
      what: `the root CA that manager ${name} trusts ${isOver ? 'expired' : 'expires'} ${when(expiresMs)}`,
      why: 'after that no certificate of the swarm is valid',
      ...remedy(argv`swarmctl cluster ca --rotate`),
    },
  ];
}

function clock({ clockDifference, name }: ManagerContext): readonly Draft[] {
  const differenceMs = msFromDuration(clockDifference) ?? 0;
  if (Math.abs(differenceMs) <= CLOCK_DIFFERENCE_MS_MAX) return [];
  const text = `${(Math.abs(differenceMs) / SECOND_MS).toFixed(1)} s ${differenceMs > 0 ? 'ahead' : 'behind'}`;
  return [
    {
      severity: 'warning',
      code: 'clock-difference',
      what: `the clock of manager ${name} is ${text}`,
      why: 'timestamps of tasks and logs are wrong, and with a skew of an hour or more certificates are refused',
      ...remedy('on that machine:', argv`timedatectl set-ntp true`),
    },
  ];
}

function disk(examination: Examination, { name }: ManagerContext): readonly Draft[] {
  const medianMs = msFromDuration(examination.diskSyncMedian) ?? 0;
  const maxMs = msFromDuration(examination.diskSyncMax) ?? 0;
  const drafts: Draft[] = [];
  if (examination.diskSyncs > 0n && (medianMs > SYNC_MEDIAN_MS_MAX || maxMs > SYNC_MAX_MS_MAX)) {
    drafts.push({
      severity: 'warning',
      code: 'slow-disk',
      what: `the disk of manager ${name} is slow: a sync takes ${milliseconds(medianMs)}, the worst ${milliseconds(maxMs)}`,
      why: 'every change waits for it, and followers may treat a blocked leader as down',
      ...remedy('give the state directory a disk of its own', 'watch it with', argv`iostat -x 1`),
    });
  }
  if (examination.diskFreeBytes < FREE_BYTES_WARNING) {
    drafts.push({
      severity: examination.diskFreeBytes < FREE_BYTES_CRITICAL ? 'critical' : 'warning',
      code: 'disk-full',
      what: `manager ${name} has ${examination.diskFreeBytes / 2n ** 20n} MiB of disk left`,
      why: 'a manager that cannot write stops',
      ...remedy('free up disk space where its state directory is:', argv`docker system prune`, 'or a larger disk'),
    });
  }
  return drafts;
}

function loop(examination: Examination, { name }: ManagerContext): readonly Draft[] {
  const maxMs = msFromDuration(examination.loopDelayMax) ?? 0;
  if (maxMs <= LOOP_DELAY_MS_MAX) return [];
  return [
    {
      severity: 'warning',
      code: 'held-up',
      what: `manager ${name} was stalled for ${milliseconds(maxMs)}`,
      why: 'it answers no calls meanwhile, and other managers may start an election',
      ...remedy('check what uses its CPU or memory:', argv`top`, 'or', argv`vmstat 1`),
    },
  ];
}

function lock(examination: Examination, { name }: ManagerContext): readonly Draft[] {
  if (examination.autolock === examination.lockedAtRest) return [];
  return [
    {
      severity: 'warning',
      code: 'lock-differs',
      what: `the swarm wants its managers ${examination.autolock ? 'locked' : 'unlocked'}, and the keys of ${name} are ${examination.lockedAtRest ? 'locked' : 'not'}`,
      why: examination.autolock
        ? 'anyone who can read its disk can read every secret'
        : 'its next start asks for a key that may be lost',
      ...remedy('it follows within seconds; if it does not, look for "re-encrypted" in its log'),
    },
  ];
}

function otherHistory({ outsiders }: Examination, { name }: ManagerContext): readonly Draft[] {
  if (outsiders.length === 0) return [];
  return [
    {
      severity: 'warning',
      code: 'manager-diverged',
      what: `manager ${name} is in contact with managers that have another history of this swarm: ${outsiders.join(', ')}`,
      why: 'as after a forced new cluster or the restore of a disk snapshot, each side lacks the changes of the other',
      ...remedy(
        'start all managers, so that one side stops by itself',
        'if none does, stop the managers of one side, which gives up its changes. If the other side has no leader, run there:',
        argv`docker swarm init --force-new-cluster`,
      ),
    },
  ];
}

function when(ms: number): string {
  return `on ${minuteText(ms)}`;
}

function milliseconds(ms: number): string {
  return `${Math.round(ms)} ms`;
}
