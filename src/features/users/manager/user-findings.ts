import { minuteText, msFromTimestamp, type Finding } from '../../../api/index.js';
import { argv, remedy } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { usersOf } from './records.js';

const NOTICE_MS = 30 * 24 * 3_600_000;

/** Nothing renews these certificates by itself, and a proxy or a pipeline stops with them. */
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
