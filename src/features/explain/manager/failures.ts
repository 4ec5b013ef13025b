import { msFromTimestamp, taskState, TaskState, type Task } from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import type { Reason, TaskFacts } from './facts.js';
import { loginAdvice } from './logins.js';
import { nodeWords } from './words.js';

const FAILURES: ReadonlySet<TaskState> = new Set([TaskState.FAILED, TaskState.REJECTED]);

/** Earlier failures in the task's slot with the same version: they show that it keeps failing. */
export function earlierFailures({ task, siblings, tx }: TaskFacts): readonly Reason[] {
  const failed = siblings
    .filter((sibling) => FAILURES.has(taskState(sibling)) && sibling.specVersion?.index === task.specVersion?.index)
    .sort((a, b) => endedMs(a) - endedMs(b));
  const last = failed.at(-1);
  if (last === undefined) return [];
  const many = failed.length === 1 ? 'the task before it failed' : `${failed.length} tasks before it failed, the last`;
  const where = nodeWords(tx.get('node', last.nodeId), last.nodeId);
  const text = `${many} on ${where}: ${last.status?.err || 'no reason was given'}`;
  return [{ kind: 'failed-before', text }, ...missingImage(tx, last)];
}

/**
 * What to do about an image that a node did not find. The task's own error starts with the engine's words, because
 * clients compare that text.
 */
export function missingImage(tx: ReadTransaction, task: Task): readonly Reason[] {
  const { spec, status } = task;
  if (spec?.runtime.case !== 'container' || !/^no such image/i.test(status?.err ?? '')) return [];
  const text = `if another machine has the image, run there: ${commandLine(argv`swarmctl image push ${spec.runtime.value.image}`)}`;
  return [{ kind: 'image-missing', text }, ...loginAdvice(tx, task)];
}

function endedMs({ status }: Task): number {
  return msFromTimestamp(status?.timestamp);
}
