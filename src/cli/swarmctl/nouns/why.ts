import { ExplainTaskResponseSchema, TaskState, type ExplainTaskResponse } from '../../../api/index.js';
import { oneLine } from '../../../base/index.js';
import type { Noun } from '../program.js';
import type { Column } from '../render/table.js';
import { resolveTask } from '../../../features/resolve.js';
import type { Session } from '../session.js';

const COLUMNS: readonly Column[] = [
  { title: 'Node', weight: 5, widthMin: 8 },
  { title: 'Takes it', weight: 3 },
  { title: 'Reason', weight: 2, widthMin: 20 },
];

export function addWhyCommand(noun: Noun): void {
  noun.command({ usage: 'why <task>', description: 'Explain what a task waits for, or why it ended' }, why);
}

async function why(session: Session, [given = '']: readonly string[]): Promise<void> {
  const { id } = await resolveTask(session, given, 'new');
  const answer = await session.explain.explainTask({ taskId: id }, session.call);
  await session.printObject(ExplainTaskResponseSchema, answer, async () => text(session, answer));
}

function text(session: Session, { summary, reasons, nodes, desiredState }: ExplainTaskResponse): string {
  const [, ...others] = reasons;
  const lines = [
    summary,
    ...others.map((reason) => `Also: ${reason.text}.`),
    `Its desired state is ${TaskState[desiredState] ?? 'in an unknown state'}.`,
  ];
  const rows = nodes.map(({ nodeId, hostname, fits, filter, reason }) => [
    hostname === '' || !session.flags.resolve ? nodeId : hostname,
    fits ? 'yes' : 'no',
    fits ? '' : `${filter}: ${reason}`,
  ]);
  return `${lines.map(oneLine).join('\n')}\n${rows.length === 0 ? '' : `\n${session.table(COLUMNS, rows)}`}`;
}
