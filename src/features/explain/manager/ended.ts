import {
  createdMs,
  effectiveRestart,
  isJob,
  jobRunOf,
  isRunnable,
  RestartPolicy_RestartCondition,
  taskState,
  TaskState,
  UpdateStatus_UpdateState,
  type Service,
  type Task,
} from '../../../api/index.js';
import { mayRunOnce, staysComplete } from '../../../specs/completion.js';
import { RESTART_LABEL } from '../../../specs/labels.js';
import { by } from '../../../store/index.js';
import type { Reason, TaskFacts } from './facts.js';
import { missingImage } from './failures.js';
import { unwantedReason } from './stopping.js';
import { nodeWords, statusWords } from './words.js';

/** Why a task ended, and what happened to its slot. */
export function endedReasons(facts: TaskFacts): readonly Reason[] {
  return [endReason(facts), ...missingImage(facts.tx, facts.task), ...afterwards(facts)];
}

function endReason(facts: TaskFacts): Reason {
  const { task, node } = facts;
  const where = task.nodeId === '' ? '' : ` on ${nodeWords(node, task.nodeId)}`;
  const details = statusWords(task);
  switch (taskState(task)) {
    case TaskState.COMPLETE:
      return { kind: 'completed', text: completedWords(facts, `${where}${details}`) };
    case TaskState.FAILED:
      return { kind: 'failed', text: `it failed${where}${exitWords(task)}${details}` };
    case TaskState.REJECTED:
      return { kind: 'rejected', text: `it could not be run${where}${details}` };
    case TaskState.ORPHANED:
      return { kind: 'orphaned', text: `${nodeWords(node, task.nodeId)} was unreachable for too long${details}` };
    case TaskState.REMOVE:
      return { kind: 'removed', text: `it is being removed${details}` };
    default:
      return unwantedReason(facts);
  }
}

function completedWords({ task, service }: TaskFacts, where: string): string {
  if (service === undefined || isJob(service)) return `it ran to completion${where}`;
  const although = staysComplete(service, task) ? '' : ', although the service is meant to keep running';
  return `its program ended with exit code 0${where}${although}; see swarmctl task logs ${task.id}`;
}

function exitWords(task: Task): string {
  const runtime = task.status?.runtimeStatus;
  return runtime?.case === 'container' && runtime.value.exitCode !== 0
    ? ` with exit code ${runtime.value.exitCode}`
    : '';
}

function afterwards(facts: TaskFacts): readonly Reason[] {
  const { task, service, siblings } = facts;
  if (task.serviceId === '') return [];
  const replacement = siblings
    .filter((sibling) => createdMs(sibling) > createdMs(task) && jobRunOf(sibling) >= jobRunOf(task))
    .sort((a, b) => createdMs(a) - createdMs(b))[0];
  if (replacement !== undefined) {
    return [
      { kind: 'replaced', text: `task ${replacement.id} replaced it and is ${TaskState[taskState(replacement)]}` },
    ];
  }
  if (service === undefined) return [{ kind: 'service-removed', text: 'its service was removed' }];
  if (task.desiredState === TaskState.REMOVE) return [unwantedReason(facts)];
  return task.wasHalted === true ? [] : notReplaced(facts, service);
}

function notReplaced(facts: TaskFacts, service: Service): readonly Reason[] {
  const { task } = facts;
  const job = jobReason(facts, service);
  if (job !== undefined) return [job];
  const policy = policyReason(facts, service);
  if (policy !== undefined) return [policy];
  const status = service.updateStatus;
  if (status?.state === UpdateStatus_UpdateState.PAUSED || status?.state === UpdateStatus_UpdateState.ROLLBACK_PAUSED) {
    return [{ kind: 'update-paused', text: `${status.message}: its service is left as it is` }];
  }
  if (!isRunnable(task)) return [];
  return [{ kind: 'restart', text: 'its orchestrator is about to replace it' }];
}

function jobReason({ task, tx }: TaskFacts, service: Service): Reason | undefined {
  const mode = service.spec?.mode;
  if (mode?.case !== 'replicatedJob') return undefined;
  if (taskState(task) !== TaskState.COMPLETE) return undefined;
  const run = service.jobStatus?.jobIteration?.index;
  const completed = tx
    .find('task', by.service(service.id))
    .filter((each) => taskState(each) === TaskState.COMPLETE && each.jobIteration?.index === run).length;
  const atOnce = mode.value.maxConcurrent === 0n ? '' : `, at most ${mode.value.maxConcurrent} at once`;
  return { kind: 'job', text: `${completed} of ${mode.value.totalCompletions} tasks of the job are complete${atOnce}` };
}

function policyReason({ task, siblings }: TaskFacts, service: Service): Reason | undefined {
  const policy = effectiveRestart(service.spec?.task?.restart);
  const complete = taskState(task) === TaskState.COMPLETE;
  if (policy.condition === RestartPolicy_RestartCondition.NONE) {
    return { kind: 'restart-policy', text: 'its service does not restart tasks (restart condition none)' };
  }
  if (policy.condition === RestartPolicy_RestartCondition.ON_FAILURE && complete) {
    return { kind: 'restart-policy', text: 'its service restarts tasks only when they fail' };
  }
  if (staysComplete(service, task) && mayRunOnce(service)) {
    const why = `label ${RESTART_LABEL}, which Compose services without restart get`;
    return { kind: 'restart-policy', text: `it exited with code 0, so it is not restarted (${why})` };
  }
  // There were at least this many restarts: older tasks may have been deleted.
  const attempts = siblings.filter((sibling) => sibling.specVersion?.index === task.specVersion?.index).length;
  if (policy.maxAttempts === 0n || BigInt(attempts) < policy.maxAttempts) return undefined;
  return { kind: 'restart-policy', text: `its service restarts a task at most ${policy.maxAttempts} times` };
}
