import { createdMs, DirtyCheck, taskState, TaskState, waitOf, type Task } from '../../../api/index.js';
import { judgeProgress, type Progress, type ServiceView } from '../service/progress.js';

/** Ends of one replica after which a deployment has failed. Some programs crash until their database is ready. */
const ENDS_MAX = 6;

export interface MemberProgress extends Progress {
  /** The task whose log may explain a failure. */
  readonly witness: Task | undefined;
}

/**
 * The progress of a service in a deployment. A job has to complete its newest run, and endless restarts are a failure.
 * @param ended the tasks that have ended by themselves during the deployment, also those that are deleted by now.
 */
export function judgeMember(view: ServiceView, ended: readonly Task[]): MemberProgress {
  const { id, spec, jobStatus } = view.service;
  const isJob = spec?.mode.case === 'replicatedJob' || spec?.mode.case === 'globalJob';
  const counts = (task: Task): boolean =>
    task.serviceId === id && (!isJob || (task.jobIteration?.index ?? 0n) === (jobStatus?.jobIteration?.index ?? 0n));
  const judged = judgeProgress({ ...view, tasks: view.tasks.filter(counts) }, isJob ? 'end' : 'forward');
  const progress = { ...judged, headline: headlineOf(judged, view, isJob) };
  const wait = waitOf(view.service, view.tasks);
  if (wait?.state === 'blocked')
    return { ...progress, state: 'failed', failure: wait.text, reasons: [], witness: undefined };
  const check = new DirtyCheck();
  const own = ended
    .filter((task) => counts(task) && !(isJob && taskState(task) === TaskState.COMPLETE))
    .filter(
      (task) =>
        !check.isDirty(
          view.service,
          task,
          view.nodes.find((node) => node.id === task.nodeId),
        ),
    )
    .sort((a, b) => createdMs(a) - createdMs(b));
  const replicas = Map.groupBy(own, ({ slot, nodeId }) => (spec?.mode.case?.startsWith('global') ? nodeId : slot));
  const looping = [...replicas.values()].find((tasks) => tasks.length >= ENDS_MAX)?.at(-1);
  const isLimited = (spec?.task?.restart?.maxAttempts ?? 0n) > 0n;
  if (progress.state === 'failed' || isLimited || looping === undefined) return { ...progress, witness: own.at(-1) };
  const failure =
    taskState(looping) === TaskState.COMPLETE
      ? 'it ends and is restarted again and again: give it restart: "no" if it should run once'
      : 'its tasks fail again and again';
  return { ...progress, state: 'failed', failure, witness: looping };
}

/** "0/2 running" alone would look like an outage while the old tasks serve. */
function headlineOf({ state, headline }: Progress, { service }: ServiceView, isJob: boolean): string {
  if (state === 'settled') return isJob ? 'completed' : headline;
  return isJob || service.updateStatus === undefined ? headline : `new version ${headline}`;
}

export function hasEndedItself(task: Task): boolean {
  return [TaskState.COMPLETE, TaskState.FAILED, TaskState.REJECTED].includes(taskState(task));
}

export function stateOfAll(members: readonly Progress[]): Progress['state'] {
  if (members.some(({ state }) => state === 'failed')) return 'failed';
  return members.every(({ state }) => state === 'settled') ? 'settled' : 'working';
}
