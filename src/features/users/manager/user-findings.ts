import { minuteText, msFromTimestamp, type ExamineResponse, type Finding } from '../../../api/index.js';
import { argv, DAY_MS, remedy } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { named, type Diagnosis } from '../../operator/manager/index.js';
import { usersOf } from './records.js';

const NAMED_MAX = 5;

const NOTICE_MS = 30 * DAY_MS;

/**
 * Warns of user certificates that expire. They are not renewed automatically, and a proxy or a pipeline may need them.
 */
export function userFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  return usersOf(tx).flatMap(({ name, expires }): Finding[] => {
    const endMs = msFromTimestamp(expires);
    if (nowMs < endMs - NOTICE_MS) return [];
    return [
      {
        id: `user:${name}`,
        severity: 'warning',
        code: 'user-expires',
        subject: name,
        what: `the certificate of user ${name} ${nowMs < endMs ? 'expires soon' : 'has expired'}`,
        why: `managers refuse it from ${minuteText(endMs)} on`,
        ...remedy(argv`swarmctl user renew ${name} --out DIRECTORY`),
        sinceMs: endMs - NOTICE_MS,
      },
    ];
  });
}

/** Warns if there are users but no manager listens for them. It stays silent unless every manager has answered. */
export function unservedUsers(tx: ReadTransaction, { self, members }: ExamineResponse): readonly Diagnosis[] {
  const managers = [self, ...members.map(({ examination }) => examination)];
  const names = managers.every((one) => one?.listeners?.users === '') ? usersOf(tx).map(({ name }) => name) : [];
  if (names.length === 0) return [];
  return [
    {
      severity: 'warning',
      code: 'users-unserved',
      subject: '',
      what: `no manager serves the swarm's users (${named(names.slice(0, NAMED_MAX), names.length)})`,
      why: 'none was started with --listen-users, so their certificates cannot be used',
      ...remedy('on a manager, with the flags that it has now:', argv`swarmd setup -- --listen-users :2376`),
    },
  ];
}
