import {
  containerStatusOf,
  createdMs,
  hasEnded,
  hasFailed,
  hasRolledItselfBack,
  hasTaskReason,
  isComplete,
  isJob,
  isRunnable,
  joinReasons,
  msFromTimestamp,
  nameOf,
  nodeName,
  serviceFindingId,
  statusMs,
  taskReason,
  TaskState,
  taskState,
  updatedMs,
  UpdateStatus_UpdateState,
  type Finding,
  type Task,
} from '../../../api/index.js';
import { argv, remedy, type Remedy } from '../../../base/index.js';
import { isPerNode } from '../../../manager/orchestrator/index.js';
import {
  hasMajority,
  healthWords,
  isStuck,
  membersWith,
  memberWords,
  objectsIn,
} from '../../../specs/member-health.js';
import { memberInTheWay } from '../../../specs/member-waits.js';
import { MEMBER_OF_LABEL, movedFrom } from '../../../specs/labels.js';
import { memberOf } from '../../../specs/members.js';
import { lackWords, needsOf } from '../../../specs/needs.js';
import { hasEndedItself, isLive, replicaKey, sampleOf, THRESHOLDS, type Replica } from '../../../specs/replicas.js';
import { roomForTasks, taskCapacity } from '../../../specs/task-capacity.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import {
  failedWait,
  hasClosedPort,
  isOverdue,
  taskWait,
  updateWait,
  failedWaitOf,
  waitOf,
} from '../../../specs/waits.js';
import { releaseFailureText, UPDATE_RELEASES } from '../../stacks/model/index.js';
import { by } from '../../../store/index.js';
import { automaticChange } from '../../automation/model/index.js';
import { lostPathRemedy } from '../../../specs/lost-paths.js';
import { lastBackups } from '../../backups/model/index.js';
import { dataRemedy } from '../../data/manager/index.js';
import { isChangedByStackRollback } from '../../deployments/manager/way-back.js';
import { previewsInTheWay } from '../../previews/model/in-the-way.js';
import { currentTasks, waitingInOrder } from '../../start-order/model/index.js';
import { storedUpstreamOf } from '../../start-order/model/stored-upstream.js';
import { lostNodeCauseId, lostNodeRemedy } from './lost-node.js';
import { rollbackRemedy } from './member-rules.js';
import { preparationCause, usedAttemptsCause } from './replica-waits.js';
import { isNeeded, isRecent, type ServiceFacts, type Shortage } from './shortage.js';

/** How long a service may lack replicas, because starting takes time. */
const LACK_MS = 60_000;
/** How long a service may have no replica at all. It is shorter, because users are already affected. */
const OUTAGE_MS = 10_000;
/** How long a service may lack replicas that are starting without a failure, as while their images are pulled. */
const START_MS = 120_000;
/** This many failures within this time are a problem, even if all tasks run now. */
const FAILURES = 3;
const FAILURES_WITHIN_MS = 15 * 60_000;
/** The engine gives this exit code to the containers that it finds dead at its start. A program may use it too. */
const INTERRUPTED_EXIT_CODE = 255;

/** A finding without the fields that come from its service. Its severity is `warning` by default. */
type Problem = Omit<Finding, 'id' | 'subject' | 'severity'> & Partial<Pick<Finding, 'severity'>>;

type Cause = Pick<Finding, 'why' | 'taskId'> & Remedy;

export interface ServiceVerdict {
  /** The worst of its problems. They share one id, because one leads to the next. */
  readonly finding: Finding | undefined;
  readonly shortage: Shortage | undefined;
  /** Set if mere time does not change the verdict. A shortage also depends on nodes and records. */
  readonly holds: 'healthy' | 'lacking' | undefined;
}

/** @param counted what a `ReplicaCount` has found. */
export function findingOfService(facts: ServiceFacts, counted: Shortage | undefined): ServiceVerdict {
  const { service, tasks, nowMs } = facts;
  const isHeld = tasks.some((task) => taskWait(task) !== undefined);
  const shortage = isJob(service) || isHeld ? undefined : counted;
  const worst = isJob(service)
    ? (failedJob(facts) ??
      waitingJob(facts) ??
      failing(facts) ??
      waitingInOrder(service, tasks, nowMs) ??
      withoutNode(facts))
    : (asMember(neverHealthy(facts, shortage) ?? (shortage && lacking(facts, shortage)), facts) ??
      pausedUpdate(facts) ??
      waitingUpdate(facts) ??
      waitingMember(facts) ??
      failing(facts) ??
      waitingInOrder(service, tasks, nowMs) ??
      withoutNode(facts) ??
      rolledBack(facts));
  const subject = nameOf(service);
  const isCalm = (task: Task): boolean => hasEnded(task) || (isRunnable(task) && taskState(task) === TaskState.RUNNING);
  const isQuiet = nowMs - updatedMs(facts.service) >= LACK_MS && tasks.every(isCalm);
  const upstream = worst && causes(facts);
  const isShortage = worst?.code === 'service-down' || worst?.code === 'service-lacks-tasks';
  const dependsOnOthers = upstream?.follows !== undefined || memberOf(service) !== undefined;
  const isLasting =
    isShortage && !dependsOnOthers && [service, ...tasks].every((one) => nowMs - updatedMs(one) >= START_MS);
  const isHealthy = worst === undefined && shortage === undefined && isQuiet;
  return {
    finding: worst && {
      id: serviceFindingId(subject),
      severity: 'warning',
      subject,
      serviceId: service.id,
      ...worst,
      ...upstream,
    },
    shortage,
    holds: isHealthy ? 'healthy' : isLasting ? 'lacking' : undefined,
  };
}

/** The findings that may be the cause of a waiting service's problem: those of the services that it starts after. */
function causes({ tx, service, tasks }: ServiceFacts): Pick<Finding, 'follows'> {
  if ((waitOf(service, tasks) ?? failedWaitOf(service)) === undefined) return {};
  const upstream = storedUpstreamOf(tx, service);
  return { follows: upstream.map(({ name }) => serviceFindingId(name)) };
}

/** Rates the problem of a member of a replicated group: it is critical only if the group has lost its majority. */
function asMember(problem: Problem | undefined, { tx, service }: ServiceFacts): Problem | undefined {
  const members = problem === undefined ? [] : membersWith(service, objectsIn(tx));
  if (problem === undefined || members.length < 2) return problem;
  const severity = hasMajority(members) ? 'warning' : 'critical';
  return { ...problem, severity, what: `${problem.what}; ${healthWords(service, members)}` };
}

function waitingMember({ tx, service, nowMs }: ServiceFacts): Problem | undefined {
  const member = memberInTheWay(service, objectsIn(tx), nowMs);
  const sinceMs = msFromTimestamp(service.updateStatus?.startedAt);
  if (member === undefined || !isStuck(member) || nowMs - sinceMs < LACK_MS) return undefined;
  const name = nameOf(service);
  const causeId = member.hasFailed ? undefined : lostNodeCauseId({ tx, service: member.service }, [member.replica]);
  const wait = {
    code: 'update-waits',
    what: `the update of ${name} waits for ${memberWords(member)}`,
    sinceMs,
    follows: [serviceFindingId(nameOf(member.service))],
    ...(causeId !== undefined && { causeId }),
  } as const;
  if (member.hasNewVersion && causeId !== undefined) {
    const why = `${member.name} has lost its node before the new version was seen to work there`;
    return { ...wait, why, ...remedy('repair that member', rollbackRemedy(tx, service, nowMs, 'or go back:')) };
  }
  if (member.hasNewVersion) {
    const why = `the new version has not worked on ${member.name}, and would take the healthy members down too`;
    const logs = argv`swarmctl service logs ${nameOf(member.service)}`;
    return {
      ...wait,
      why,
      ...remedy('see', logs, 'then correct it', rollbackRemedy(tx, service, nowMs, 'or go back:')),
    };
  }
  return {
    ...wait,
    why: `${memberOf(service)} would lack another member`,
    ...remedy(
      `${member.kind === 'stopped' ? 'start' : 'repair'} that member; or, to update this one anyway:`,
      argv`swarmctl service update ${name} --label-rm ${MEMBER_OF_LABEL}`,
    ),
  };
}

function lacking(facts: ServiceFacts, shortage: Shortage): Problem | undefined {
  const { wanted, working, unknown, idleSinceMs, downSinceMs } = shortage;
  const { service, replicas, nowMs } = facts;
  const isDown = downSinceMs !== undefined && nowMs - downSinceMs >= OUTAGE_MS;
  const sinceMs = isDown ? downSinceMs : [...idleSinceMs.values()].reduce((a, b) => Math.min(a, b));
  if (!isDown && nowMs - sinceMs < LACK_MS) return undefined;
  const idle = sampleOf([...idleSinceMs.keys()]).map((key) => replicas.get(key));
  if (nowMs - sinceMs < START_MS && idle.every((replica) => isStarting(replica, nowMs))) return undefined;
  const tasks = idle.flatMap(tasksThatExplain);
  const hasReason = (task: Task): boolean => (isRunnable(task) || hasCurrentSpec(task, facts)) && hasTaskReason(task);
  const task = latestOf(tasks, hasReason) ?? latestOf(tasks, isRunnable) ?? latestOf(tasks, () => true);
  const name = nameOf(service);
  const causeId = lostNodeCauseId(facts, idle);
  const cause = {
    sinceMs,
    ...withWait(withUpdate(withReplica(causeIn(task, facts), idle, facts), facts), facts),
    ...(causeId !== undefined && { causeId }),
    ...fullMemory(facts, wanted),
  };
  if (isDown) {
    const what = unknown > 0 ? `${name} may be down` : `${name} does not run`;
    return { ...cause, severity: 'critical', code: 'service-down', what };
  }
  const perhaps = unknown > 0 ? `, and perhaps ${unknown} more` : '';
  return { ...cause, code: 'service-lacks-tasks', what: `${name} runs ${working} of ${wanted} tasks${perhaps}` };
}

function fullMemory({ tx, service, replicas, heapBytes }: ServiceFacts, wanted: number): Cause | undefined {
  if (replicas.size >= wanted || roomForTasks(tx, heapBytes, replicas.size) > 0) return undefined;
  return {
    why: `the managers' memory holds only ${taskCapacity(tx, heapBytes).tasksMax} tasks`,
    ...remedy(
      'give the managers more memory, or ask for fewer replicas:',
      argv`swarmctl service scale ${`${nameOf(service)}=NUMBER`}`,
    ),
  };
}

/**
 * The tasks that may tell why a replica does not run. If one says why it waits, the earlier ones no longer matter, even
 * if they have ended since, as the task of a lost node does when that node returns.
 */
function tasksThatExplain(replica: Replica | undefined): readonly Task[] {
  const tasks = replica?.tasks ?? [];
  const waiting = tasks.filter((task) => isLive(task) && hasTaskReason(task));
  return waiting.length > 0 ? waiting : tasks;
}

function neverHealthy(facts: ServiceFacts, shortage: Shortage | undefined): Problem | undefined {
  const task = facts.tasks.find((one) => (isOverdue(one) || hasClosedPort(one)) && hasCurrentSpec(one, facts));
  if (task === undefined) return undefined;
  const name = nameOf(facts.service);
  const cause = {
    why: taskReason(task),
    ...remedy(
      'see',
      argv`swarmctl service logs ${name}`,
      `then wait if it is still starting, or correct its ${hasClosedPort(task) ? 'port' : 'health check'}`,
    ),
  };
  return {
    code: 'service-never-healthy',
    ...(shortage?.downSinceMs !== undefined && { severity: 'critical' }),
    what: `${name} has started, but has not become healthy`,
    // A member's old task has already stopped, and the updates of the others wait for this one.
    ...(memberOf(facts.service) === undefined ? cause : withUpdate(cause, facts)),
    sinceMs: statusMs(task),
    taskId: task.id,
  };
}

function isStarting(replica: Replica | undefined, nowMs: number): boolean {
  if (replica === undefined || replica.ends.some((end) => isRecent(end, nowMs))) return false;
  return replica.tasks.some((task) => isRunnable(task) && taskState(task) >= TaskState.ASSIGNED && !task.status?.err);
}

function failing(facts: ServiceFacts): Problem | undefined {
  const { service, replicas, nowMs } = facts;
  // Other services may exit in order to be restarted, but a member's group misses it meanwhile.
  const isFailure = memberOf(service) === undefined ? hasFailed : hasEndedItself;
  if (!facts.tasks.some(isFailure)) return undefined;
  const open = [...replicas.values()].filter(({ tasks }) =>
    tasks.some((task) => isRunnable(task) && !isComplete(task)),
  );
  const all = latestFirst(open.flatMap((replica) => sinceReplacement(replica, facts)).filter(isFailure));
  const lastMs = all[0] === undefined ? 0 : statusMs(all[0]);
  const failures = all.filter((task) => lastMs - statusMs(task) < FAILURES_WITHIN_MS);
  const first = failures.at(-1);
  // A reboot ends many tasks, but each only once.
  const isRepeated = new Set(failures.map((task) => replicaKey(service, task))).size < failures.length;
  if (first === undefined || failures.length < FAILURES || !isRepeated) return undefined;
  // The rarer the failures, the longer the finding stays. Otherwise it would come and go between them.
  if (nowMs - lastMs >= Math.max(THRESHOLDS.finding.recentMs, lastMs - statusMs(first))) return undefined;
  const name = nameOf(service);
  const what = `tasks of ${name} keep failing`;
  return { code: 'service-failing', what, sinceMs: statusMs(first), ...withWait(failureCause(all[0], facts), facts) };
}

/** Does not blame the service for a failure that a reboot would explain as well. */
function failureCause(task: Task | undefined, facts: ServiceFacts): Cause {
  const cause = causeIn(task, facts);
  if (task === undefined || containerStatusOf(task)?.exitCode !== INTERRUPTED_EXIT_CODE) return cause;
  return {
    ...cause,
    why: joinReasons(cause.why, 'Docker also reports that code after a restart of the node or its engine'),
    ...remedy('unless one was restarted, see', argv`swarmctl service logs ${nameOf(facts.service)}`),
  };
}

/** The tasks of a slot since another version last ran there. Earlier failures of a redeployed version do not count. */
function sinceReplacement({ tasks: slot }: Replica, facts: ServiceFacts): readonly Task[] {
  const other = slot.find((task) => !hasCurrentSpec(task, facts) && taskState(task) >= TaskState.RUNNING);
  // The times decide, and not the order: a rollback's first task may be exactly as old as the failed version's last.
  const sinceMs = other === undefined ? -Infinity : createdMs(other);
  return slot.filter((task) => createdMs(task) >= sinceMs && hasCurrentSpec(task, facts));
}

function pausedUpdate(facts: ServiceFacts): Problem | undefined {
  const { PAUSED, ROLLBACK_PAUSED } = UpdateStatus_UpdateState;
  const state = facts.service.updateStatus?.state;
  if ((state !== PAUSED && state !== ROLLBACK_PAUSED) || updateWait(facts.service) !== undefined) return undefined;
  const name = nameOf(facts.service);
  const kind = state === PAUSED ? 'update' : 'rollback';
  const other =
    rollbackRemedy(facts.tx, facts.service, facts.nowMs, 'or go back:') ??
    remedy('or try again:', argv`swarmctl service update --force ${name}`);
  const failure = updateFailure(facts);
  const ofPath = lostPathRemedy(facts.service, failure.why);
  const fix = ofPath === undefined ? remedy('correct the service and update it again', other) : remedy(ofPath);
  const what = `the ${kind} of ${name} is paused`;
  return { code: state === PAUSED ? 'update-paused' : 'rollback-paused', what, ...fix, ...failure };
}

/**
 * Reports an update or a drain whose new task has no node. With `start-first` the old tasks keep running, so no replica is
 * missing.
 */
function waitingUpdate(facts: ServiceFacts): Problem | undefined {
  const task = unplaced(facts);
  if (task === undefined) return undefined;
  const { tx, service } = facts;
  const name = nameOf(service);
  const problem = { code: 'update-waits', sinceMs: createdMs(task), ...causeIn(task, facts) } as const;
  const left = tx.get('node', tx.get('task', movedFrom(task) ?? '')?.nodeId ?? '');
  if (left !== undefined) return { ...problem, what: `${name} cannot leave node ${nodeName(left)}` };
  const what =
    taskWait(task) === undefined ? `the update of ${name} cannot be scheduled` : `${name} cannot be scheduled`;
  return { ...problem, what };
}

function rolledBack(facts: ServiceFacts): Problem | undefined {
  if (!hasRolledItselfBack(facts.service)) return undefined;
  const { id, updateStatus } = facts.service;
  const failure = updateFailure(facts);
  const culprit = failedWaitOf(facts.service)?.service || nameOf(facts.service);
  // A task that was rejected has written no log.
  const isRejected = facts.tasks.some((task) => task.id === failure.taskId && taskState(task) === TaskState.REJECTED);
  const fix = 'correct the change and update the service again';
  return {
    code: 'update-rolled-back',
    what: `the update of ${nameOf(facts.service)} failed and was rolled back`,
    ...(isRejected ? remedy(fix) : remedy('see', argv`swarmctl service logs ${culprit}`, `then ${fix}`)),
    event: `${id} ${msFromTimestamp(updateStatus?.startedAt)}`,
    ...failure,
  };
}

function updateFailure({ tx, service, tasks }: ServiceFacts): Pick<Finding, 'why' | 'sinceMs' | 'taskId'> {
  const sinceMs = msFromTimestamp(service.updateStatus?.startedAt);
  const release = UPDATE_RELEASES.get(tx, service.id)?.release;
  const why = release?.failedMs ? releaseFailureText(release) : failedWait(service);
  if (why !== undefined) return { sinceMs, why };
  const ended = tasks.filter((task) => hasFailed(task) || isComplete(task));
  const first = latestFirst(ended).findLast((task) => createdMs(task) >= sinceMs);
  if (first === undefined) return { sinceMs, why: 'a new task failed' };
  return { sinceMs, why: `a new task failed: ${taskReason(first) || 'it ended'}`, taskId: first.id };
}

/** Reports a global service that fits no node, and so has no task with an error. It may be meant for future nodes. */
function withoutNode(facts: ServiceFacts): Problem | undefined {
  const { service, tasks, replicas, nowMs } = facts;
  if (!isPerNode(service) || nowMs - updatedMs(facts.service) < LACK_MS) return undefined;
  if ([...replicas.values()].some((replica) => isNeeded(replica, facts))) return undefined;
  const name = nameOf(service);
  return {
    code: 'service-without-node',
    what: `${name} runs on no node`,
    why: whyNoNode(facts),
    ...remedy('see', argv`swarmctl service inspect ${name}`, 'and compare it with', argv`swarmctl node ls`),
    sinceMs: tasks.reduce((ms, task) => Math.max(ms, statusMs(task)), updatedMs(facts.service)),
    event: `${service.id} ${service.specVersion?.index ?? 0n}`,
  };
}

function whyNoNode({ tx, service, check }: ServiceFacts): string {
  const spec = service.spec?.task;
  for (const node of tx.find('node', by.all())) {
    const lack = lackWords(needsOf(spec), node);
    if (lack !== '' && check.placementFits(spec, node)) return `${nodeName(node)} ${lack}`;
  }
  return spec?.placement?.constraints.length ? 'no active node meets its constraints' : 'no active node can take it';
}

function failedJob(facts: ServiceFacts): Problem | undefined {
  const { service, replicas } = facts;
  const givenUp = [...replicas.values()].filter(
    ({ tasks }) => !tasks.some((task) => isRunnable(task) || isComplete(task)),
  );
  const [last] = latestFirst(givenUp.flatMap(({ tasks }) => tasks).filter(hasFailed));
  if (last === undefined) return undefined;
  const name = nameOf(service);
  const event = `${service.id} ${service.jobStatus?.jobIteration?.index ?? 0n}`;
  return { code: 'job-failed', what: `job ${name} failed`, sinceMs: statusMs(last), event, ...causeIn(last, facts) };
}

function waitingJob(facts: ServiceFacts): Problem | undefined {
  const task = unplaced(facts);
  // It may wait for the capacity that the job's other tasks take.
  const isBusy = (other: Task): boolean => isLive(other) && taskState(other) >= TaskState.ASSIGNED;
  if (task === undefined || facts.tasks.some(isBusy)) return undefined;
  const name = nameOf(facts.service);
  return {
    code: 'job-waits',
    what: `job ${name} cannot be scheduled`,
    sinceMs: createdMs(task),
    ...causeIn(task, facts),
  };
}

function unplaced({ tasks, nowMs }: ServiceFacts): Task | undefined {
  return tasks.find(
    (task) => taskState(task) < TaskState.ASSIGNED && isRunnable(task) && nowMs - createdMs(task) >= LACK_MS,
  );
}

/** Adds why a replica does not come back: the reason with which its last task ended says nothing about that. */
function withReplica(cause: Cause, idle: readonly (Replica | undefined)[], facts: ServiceFacts): Cause {
  const replica = idle.find((one) => one?.tasks.some(({ id }) => id === cause.taskId));
  if (replica === undefined) return cause;
  const preparation = preparationCause(replica, facts);
  if (preparation !== undefined) return { ...cause, ...preparation, why: joinReasons(cause.why, preparation.why) };
  const attempts = usedAttemptsCause(replica, facts);
  if (attempts === undefined) return cause;
  return { ...cause, why: joinReasons(cause.why, attempts.why), ...remedy(cause, attempts) };
}

/** Adds an unfinished update to the cause. It is the likely reason, and may have been automatic. */
function withUpdate(cause: Cause, { tx, service, nowMs }: ServiceFacts): Cause {
  const { PAUSED, UPDATING } = UpdateStatus_UpdateState;
  const state = service.updateStatus?.state;
  if ((state !== PAUSED && state !== UPDATING) || service.previousSpec === undefined) return cause;
  if (updateWait(service) !== undefined) return cause;
  const reason = automaticChange(service)?.reason;
  const mayRollbackHelp = lostPathRemedy(service, cause.why) === undefined;
  const back =
    state === UPDATING && isChangedByStackRollback(service)
      ? 'or wait for the rollback to end'
      : rollbackRemedy(tx, service, nowMs, 'or go back:');
  return {
    ...cause,
    why: joinReasons(
      cause.why,
      `its update ${reason ? `(${reason}) ` : ''}is ${state === PAUSED ? 'paused' : 'in progress'}`,
    ),
    ...remedy(cause, mayRollbackHelp && back),
  };
}

/** Adds what the service waits for to the cause. A service has only one finding, which must not hide the wait. */
function withWait(cause: Cause, { service, tasks }: ServiceFacts): Cause {
  const wait = waitOf(service, tasks);
  return wait === undefined ? cause : { ...cause, why: joinReasons(cause.why, `it also ${wait.text}`) };
}

function causeIn(task: Task | undefined, { tx, service }: ServiceFacts): Cause {
  const name = nameOf(service);
  if (task === undefined) return { why: 'it has no tasks', ...remedy(argv`swarmctl service update --force ${name}`) };
  const hasRun = taskState(task) === TaskState.FAILED || isComplete(task);
  const inspect = hasRun ? argv`swarmctl service logs ${name}` : argv`swarmctl service ps ${name}`;
  const why = taskReason(task) || (hasEnded(task) ? 'its task ended' : 'its tasks are still starting');
  const ofData = hasEnded(task) ? undefined : dataRemedy(tx, task, lastBackups(tx));
  const ofTask = remedy(lostPathRemedy(service, why) ?? remedy('see', inspect, 'then correct the service'));
  const fix = ofData ?? lostNodeRemedy(tx, task) ?? ofTask;
  const previews = previewsInTheWay(tx, task);
  if (previews === undefined) return { why, ...fix, taskId: task.id };
  return { why: joinReasons(why, previews.why), ...remedy(previews, fix), taskId: task.id };
}

/** Whether the task has the service's current spec. While an update waits, the old spec counts as current. */
function hasCurrentSpec(task: Task, { tx, service, replicas, check }: ServiceFacts): boolean {
  if (updateWait(service) === undefined) return !check.isDirty(service, task, tx.get('node', task.nodeId));
  return currentTasks(replicas.get(replicaKey(service, task))?.tasks ?? []).some(({ spec }) =>
    sameProgram(spec, task.spec),
  );
}

function latestOf(tasks: readonly Task[], matches: (task: Task) => boolean): Task | undefined {
  let [latest, latestMs] = [undefined as Task | undefined, -Infinity];
  for (const task of tasks) if (statusMs(task) > latestMs && matches(task)) [latest, latestMs] = [task, statusMs(task)];
  return latest;
}

function latestFirst(tasks: readonly Task[]): readonly Task[] {
  const timed = tasks.map((task) => ({ task, ms: statusMs(task) }));
  return timed.sort((a, b) => b.ms - a.ms).map(({ task }) => task);
}
