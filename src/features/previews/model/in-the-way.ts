import { taskState, TaskState, type Task } from '../../../api/index.js';
import { argv, remedy, type Remedy } from '../../../base/index.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { NO_FREE_ADDRESS, NODE_OUT_OF_MEMORY, NODES_WITH_FULL_DISK } from '../../../specs/shortage-words.js';
import { previewsAmong, previewWords } from '../../../specs/preview-tasks.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isDiskFull } from '../../disks/model/index.js';
import { isPreview, PREVIEW_KIND } from './records.js';

interface CompetingTasks {
  readonly tasks: readonly Task[];
  /** Precedes the names of their previews. Absent if the task's error has these already. */
  readonly words?: string;
}

/** The previews that use what a task of an ordinary stack lacks. Undefined if there are none. */
export function previewsInTheWay(tx: ReadTransaction, task: Task): (Remedy & { readonly why?: string }) | undefined {
  if (isPreviewTask(task.spec) || tx.find('resource', by.resourceKind(PREVIEW_KIND)).length === 0) return undefined;
  const competing = competingTasks(tx, task);
  const names = previewsAmong(competing?.tasks ?? []).filter((name) => isPreview(tx, name));
  const [first] = names;
  if (first === undefined) return undefined;
  return {
    ...(competing?.words !== undefined && { why: `${competing.words} ${previewWords(names)}` }),
    ...remedy(
      names.length === 1 ? 'remove the preview:' : 'remove previews, such as:',
      argv`swarmctl stack rm ${first}`,
    ),
  };
}

function competingTasks(tx: ReadTransaction, task: Task): CompetingTasks | undefined {
  const error = task.status?.err ?? '';
  const tasksOn = (nodeId: string): readonly Task[] => tx.find('task', by.node(nodeId));
  if (taskState(task) === TaskState.FAILED) {
    return error.includes(NODE_OUT_OF_MEMORY)
      ? { tasks: tasksOn(task.nodeId), words: 'that node also runs' }
      : undefined;
  }
  if (error.includes(NODES_WITH_FULL_DISK)) {
    const fullNodes = tx.find('node', by.all()).filter(isDiskFull);
    return { tasks: fullNodes.flatMap(({ id }) => tasksOn(id)), words: 'full disks are shared with' };
  }
  if (!error.startsWith(NO_FREE_ADDRESS)) return undefined;
  const fullNetwork = /^[^;]*/.exec(error.slice(NO_FREE_ADDRESS.length))?.[0].trim();
  const isMember = ({ networks }: Task): boolean =>
    networks.some(({ network }) => network?.spec?.annotations?.name === fullNetwork);
  return { tasks: tx.find('task', by.all()).filter(isMember) };
}
