import type { Task } from '../../../api/index.js';
import { oneLine } from '../../../base/index.js';
import {
  copyFromTask,
  copyToTask,
  readArchive,
  writeArchive,
  type Copy,
} from '../../../features/tunnels/client/copy.js';
import { localFiles } from '../../../platform/local-files/index.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';

export interface CopyFlags {
  readonly followLink?: boolean;
  readonly asTaskUser?: boolean;
  readonly quiet?: boolean;
}

/** What the name before the colon means. */
interface Naming {
  readonly noun: string;
  readonly example: string;
  readonly find: (name: string, isSource: boolean) => Promise<readonly [Task, ...Task[]]>;
}

/** `task cp` and `stack cp`. */
export async function copy(
  session: Session,
  operands: readonly string[],
  flags: CopyFlags,
  naming: Naming,
): Promise<void> {
  const { terminal } = session;
  const from = placeOf(operands[0] ?? '', naming);
  const to = placeOf(operands[1] ?? '', naming);
  const given = from.task ?? to.task;
  if (given === undefined || (from.task !== undefined && to.task !== undefined)) {
    const example = `as in ${naming.example}:/etc/app.conf; write a local name with a colon as ./a:b`;
    throw new UsageError(`exactly one of source and target must be in a ${naming.noun}, ${example}`);
  }
  const showBytes = flags.quiet === true ? undefined : session.report.bytes('copy');
  const tasks = await naming.find(given, from.task !== undefined);
  const job: Copy = {
    connection: session,
    taskId: tasks[0].id,
    followsLink: flags.followLink === true,
    asTaskUser: flags.asTaskUser === true,
    files: localFiles,
    report: (event) =>
      event.kind === 'transfer'
        ? showBytes?.(event)
        : session.report.note(`skipped ${oneLine(event.path)}: it is not a file, folder or link`),
  };
  if (from.task === undefined) {
    if (from.path !== '-') {
      for (const { id } of tasks) await copyToTask({ ...job, taskId: id }, from.path, to.path);
      return;
    }
    if (tasks.length > 1) throw new UsageError('-: standard input can go to only one replica: choose it with --index');
    if (terminal.isInputTyped) throw new UsageError('-: pipe a tar archive into this command, or name a path');
    using input = terminal.openInput(false);
    return await writeArchive(job, input, to.path);
  }
  if (to.path !== '-') return copyFromTask(job, from.path, to.path);
  if (terminal.columns !== undefined) {
    throw new UsageError('-: a tar archive is not for a terminal: redirect the output, or name a path');
  }
  for await (const data of readArchive(job, from.path)) await terminal.write(data);
}

function placeOf(operand: string, { example }: Naming): { readonly task: string | undefined; readonly path: string } {
  const [, task, path = operand] = /^([^./:][^/:]*):(.*)$/s.exec(operand) ?? [];
  if (path === '') throw new UsageError(`${JSON.stringify(operand)}: the path is missing, as in ${example}:/tmp or .`);
  return { task, path };
}
