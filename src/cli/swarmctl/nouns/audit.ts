import { Option } from 'commander';

import { AuditEntrySchema, msFromTimestamp, type AuditEntry } from '../../../api/index.js';
import type { Program } from '../program.js';
import type { Column } from '../render/table.js';
import type { Session } from '../session.js';
import { parseSince } from '../values/duration.js';
import { explainNoUsers } from './user.js';

const COLUMNS: readonly Column[] = [
  { title: 'Time', weight: 9, widthMin: 20 },
  { title: 'Manager', weight: 1 },
  { title: 'User', weight: 8 },
  { title: 'Address', weight: 2 },
  { title: 'Action', weight: 7 },
  { title: 'Object', weight: 6 },
  { title: 'Result', weight: 5 },
];

interface Flags {
  readonly since?: string;
  readonly until?: string;
  readonly user?: string;
}

export function addAuditCommand(program: Program): void {
  const options = [
    new Option('--since <time>', 'show entries since this timestamp or relative time, such as 24h'),
    new Option('--until <time>', 'show entries until this timestamp or relative time'),
    new Option('--user <name>', 'only this user; socket stands for the clients of the sockets'),
  ];
  program.command(
    { usage: 'audit', description: 'List changes, refusals and execs, from all managers', options },
    audit,
  );
}

async function audit(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const [since, until] = (['since', 'until'] as const).map((flag) => {
    const text = flags[flag];
    return text === undefined ? undefined : parseSince(`--${flag}`, text, session.clock.nowMs());
  });
  const request = { since, until, user: flags.user ?? '', askMembers: true };
  const { entries, hasMore, warnings } = await session.audit.readAudit(request, session.call).catch(explainNoUsers);
  const objects = entries.map((entry) => ({ ...entry, id: '' }));
  await session.printList(
    { schema: AuditEntrySchema, objects, columns: COLUMNS, rows: async () => entries.map(rowOf) },
    false,
  );
  const [oldest] = entries;
  if (hasMore && oldest !== undefined) await session.report.note(`For earlier entries, add --until ${timeOf(oldest)}`);
  session.report.warnOfEach(warnings);
}

function rowOf(entry: AuditEntry): readonly string[] {
  const { manager, user, address, action, object, result } = entry;
  return [timeOf(entry).replace(/\.\d+/, ''), manager, user, address, action, object, result];
}

function timeOf({ time }: AuditEntry): string {
  return new Date(msFromTimestamp(time)).toISOString();
}
