import type { Service } from '../../api/index.js';
import { counted } from '../../base/index.js';
import type { Session } from './session.js';

export interface ListFlags {
  readonly all?: boolean;
  readonly quiet?: boolean;
}

/** Prints a list. At a terminal, its table leaves out these runs of cron jobs, and says so. */
export async function printWithoutRuns(
  session: Session,
  { runs, flags, command }: { readonly runs: readonly Service[]; readonly flags: ListFlags; readonly command: string },
  print: (hiddenIds: ReadonlySet<string>) => Promise<void>,
): Promise<void> {
  const isForScript = session.terminal.columns === undefined || flags.quiet === true || session.flags.json;
  const hidden = flags.all === true || isForScript ? [] : runs;
  await print(new Set(hidden.map(({ id }) => id)));
  if (hidden.length === 0) return;
  await session.note(
    `not listed: ${counted(hidden.length, 'run')} of cron jobs; see ${session.command} ${command} --all`,
  );
}
