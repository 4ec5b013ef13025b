import { Option } from 'commander';

import {
  create,
  createdMs,
  isRunnable,
  msFromTimestamp,
  nodeName,
  noticeLine,
  Restore_State,
  RestoreMethod,
  RestoreMode,
  RestoreRequestSchema,
  stackOf,
  taskState,
  TaskState,
  type Node,
  type PlanRestoreResponse,
  type Restore,
  type RestoreRequest,
  type Task,
} from '../../../api/index.js';
import { argv, Code, commandLine, isSwarmError, listOf, refusal, SwarmError } from '../../../base/index.js';
import { CrashWatch } from '../../../features/backups/client/crash-watch.js';
import { restoreCopy } from '../../../features/backups/client/stock-leader.js';
import { awaitRestore, planRestore, startRestore } from '../../../features/backups/client/restore.js';
import { stacksWithVolumes } from '../../../features/backups/client/stack-volumes.js';
import { isVolumeName } from '../../../features/data/model/index.js';
import { unlessUnknown } from '../../../features/leader-abilities.js';
import { HiddenValues } from '../../../features/deployments/client/hidden-values.js';
import { endOfLog } from '../../../features/logs/model/end-of-log.js';
import { resolveReadyNode } from '../../../features/resolve.js';
import { asStep, followAsStep } from '../as-step.js';
import { confirm } from '../confirm.js';
import { forEach } from '../each.js';
import { readVolumeNames } from '../names.js';
import type { Noun } from '../program.js';
import { checkRestoredUrls } from '../restored-urls.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { jobNotes, repositoryOptions, repositoryTaskIn, type RepositoryFlags } from './data-backups.js';
import {
  alternativeLines,
  describeSnapshot,
  keptLines,
  losesData,
  obstacleText,
  planNotices,
  resultLines,
  slowLoadText,
  stepText,
  undoAdvice,
} from './restore-texts.js';

/** After this long, the command says once why the load of a dump may never end. A small one is over by then. */
const SLOW_LOAD_MS = 45_000;

/** The flags that choose what the command does, and those that make no sense beside each. */
const EXCLUDED = {
  cancel: ['undo', 'test', 'as', 'to', 'snapshot', 'from', 'secret', 'method'],
  undo: ['test', 'as', 'to', 'snapshot', 'from', 'secret', 'method'],
  test: ['as'],
  snapshot: ['from', 'stack'],
  as: ['stack'],
  all: ['stack', 'as', 'snapshot', 'from', 'undo', 'cancel', 'detach'],
} as const;

const METHODS = { files: RestoreMethod.FILES, dump: RestoreMethod.DUMP };

const OLDER_LEADER =
  'the leader runs stock Docker, which can only restore a copy: upgrade the managers, or add --as NAME and --to NODE';

type RestoreEnd = Awaited<ReturnType<typeof awaitRestore>>;

interface RestoreFlags extends RepositoryFlags, WaitFlags {
  readonly all?: boolean;
  readonly stack?: string;
  readonly as?: string;
  readonly to?: string;
  readonly snapshot?: string;
  readonly from?: string;
  readonly method?: keyof typeof METHODS;
  readonly test?: boolean;
  readonly undo?: boolean;
  readonly cancel?: boolean;
  readonly yes?: boolean;
  readonly allowEmpty?: boolean;
  readonly skipStart?: boolean;
}

export function addRestoreCommand(noun: Noun): void {
  noun.command<RestoreFlags>(
    {
      usage: 'restore [volumes...]',
      synopsis: '[options] <volume>...\n       swarmctl data restore [options] --stack STACK | --all',
      description: 'Restore volumes from backups, and switch their services over; the old files are kept',
      options: [
        new Option('--stack <stack>', 'all lost volumes of a stack; with --from or --test, all that have backups'),
        new Option('--all', 'like --stack, for one stack after the other'),
        new Option('--to <node>', "the node of the new volume (default: the volume's own, unless that is lost)"),
        new Option('--snapshot <id>', 'the snapshot (default: the newest that is finished)'),
        new Option(
          '--method <method>',
          'for a backup that has both (default: the files, if they fit the service)',
        ).choices(Object.keys(METHODS)),
        new Option('--from <stack>', 'use the snapshots of another stack, or of STACK@SWARM in another swarm'),
        new Option('--as <name>', 'only restore into a new volume of this name'),
        new Option('--test', 'only restore into scratch volumes, start the service on them, and remove them'),
        new Option('--skip-start', 'do not try the service on the restored files first'),
        new Option('--undo', 'go back to the files that the last restore has replaced'),
        new Option('--cancel', 'cancel a restore in progress'),
        new Option('-y, --yes', 'do not prompt for confirmation'),
        new Option('--allow-empty', 'with --yes: let lost volumes without a backup start empty'),
        new Option('-d, --detach', 'do not wait; the leader completes the restore'),
        new Option('--timeout <duration>', 'stop waiting after this time; the leader completes the restore'),
        ...repositoryOptions(),
      ],
    },
    restoreVolumes,
  );
}

async function restoreVolumes(session: Session, volumes: readonly string[], flags: RestoreFlags): Promise<void> {
  checkFlags(volumes, flags);
  if (flags.cancel === true) return cancel(session, volumes, flags.stack ?? '');
  const node = flags.to === undefined ? undefined : await resolveReadyNode(session, flags.to);
  const request = create(RestoreRequestSchema, {
    volumes: [...volumes],
    stack: flags.stack ?? '',
    mode: modeIn(flags),
    copy: flags.as ?? '',
    nodeId: node?.id ?? '',
    snapshot: flags.snapshot,
    from: flags.from,
    skipsStart: flags.skipStart === true,
    ...(flags.method && { method: METHODS[flags.method] }),
    repository: await repositoryTaskIn(session, flags),
  });
  if (flags.all === true) return restoreStacks(session, request, flags);
  const plan = await planRestore(session, request).catch(unlessUnknown);
  if (plan?.restore === undefined) return underStockLeader(session, request, node);
  const { restore } = plan;
  if (restore.state === Restore_State.PLANNED) await agree(session, plan, restore, flags);
  if (restore.volumes.length === 0) return nothingToDo(session, request);
  await finish(session, await carryOut(session, restore, flags));
}

/** Each stack is planned when the one before it has its nodes, so that they spread. A failure does not stop the others. */
async function restoreStacks(session: Session, request: RestoreRequest, flags: RestoreFlags): Promise<void> {
  const { stacks, others } = await stacksWithVolumes(session);
  const isTest = request.mode === RestoreMode.TEST;
  for (const { name, state } of others.filter((one) => (isTest ? one.backupJob : one.isUnavailable))) {
    const command = commandLine([...argv`swarmctl data restore ${name}`, ...(isTest ? ['--test'] : [])]);
    session.report.warn(`volume ${name} (${state}) is in no stack`, { text: 'it needs its own command', command });
  }
  const ends = new Map<string, RestoreEnd | undefined>();
  const restoreStack = async (stack: string): Promise<void> => {
    await session.report.note(`stack ${stack}:`);
    const plan = await planRestore(session, { ...request, stack }).catch(unlessUnknown);
    if (plan?.restore === undefined) throw refusal(OLDER_LEADER);
    if (plan.restore.state === Restore_State.PLANNED) await agree(session, plan, plan.restore, flags);
    if (plan.restore.volumes.length > 0) ends.set(stack, await carryOut(session, plan.restore, flags));
  };
  await forEach(session, stacks, (stack) =>
    restoreStack(stack).catch((cause: unknown) => {
      if (!isSwarmError(cause) || session.signal.aborted) throw cause;
      throw new SwarmError(cause.code, `stack ${stack}: ${cause.message}`, { cause });
    }),
  ).catch(async (error: unknown) => {
    // Their services may need the stack that has failed, so they are not awaited.
    for (const end of ends.values()) if (end !== undefined) await showResult(session, end.restore);
    throw error;
  });
  if (ends.size === 0 && isTest)
    throw new SwarmError(Code.NOT_FOUND, 'no stack has a backup job: see swarmctl data ls');
  if (ends.size === 0) return session.print('no stack has lost a volume');
  // A service may need the database of a later stack.
  await forEach(session, [...ends.keys()], (stack) => finish(session, ends.get(stack)));
}

/** Starts or follows the restore, and waits for its end. Undefined with `--detach`. */
async function carryOut(session: Session, restore: Restore, flags: RestoreFlags): Promise<RestoreEnd | undefined> {
  if (restore.state === Restore_State.PLANNED) {
    await startRestore(session, restore);
  } else {
    const endedAt = new Date(msFromTimestamp(restore.endedAt)).toISOString();
    const ended = `this restore has ended at ${endedAt}, while no command followed it; to restore again, repeat the command`;
    await session.report.note(
      restore.state === Restore_State.DONE ? ended : 'following the restore that is in progress',
    );
  }
  if (flags.detach === true && restore.state !== Restore_State.DONE) {
    await session.report.note('repeat the command to follow it');
    return undefined;
  }
  const shownName = await readVolumeNames(session);
  const end = await awaitEnd(session, restore, shownName);
  // A task may stay unhealthy until the user has acted on one of these.
  for (const restored of end.restore.volumes) {
    const name = shownName(restored.place?.volume ?? '');
    for (const notice of restored.notices)
      await session.report.note(noticeLine({ ...notice, text: `${name}: ${notice.text}` }));
  }
  return end;
}

/** Waits until the services and their URLs work, and prints the result. */
async function finish(session: Session, end: RestoreEnd | undefined): Promise<void> {
  if (end === undefined) return;
  const { restore, serviceIds } = end;
  try {
    for (const serviceId of serviceIds) await followRestored(session, restore, serviceId);
    await checkRestoredUrls(session, { id: restore.id, serviceIds });
  } catch (error) {
    const names = listOf(restore.volumes.flatMap(({ place }) => place?.volume ?? []));
    const standing = `the files of ${names} are switched, but the application was NOT seen to work on them`;
    session.report.explain({
      standing: [standing, ...alternativeLines(restore)],
      next: undoAdvice(restore),
    });
    throw error;
  }
  await showResult(session, restore);
}

async function followRestored(session: Session, restore: Restore, serviceId: string) {
  const switchedMs = msFromTimestamp(restore.endedAt);
  const crashes = new CrashWatch(switchedMs, session.clock);
  // Such a task tells of the volume's former node. It is replaced after the restart delay.
  const wasRejectedBefore = (task: Task): boolean =>
    taskState(task) === TaskState.REJECTED && isRunnable(task) && createdMs(task) < switchedMs;
  try {
    await followAsStep(session, serviceId, {
      aim: 'restart',
      isSteady: (tasks) => crashes.isSteady(tasks),
      partOf: (view) => ({ ...view, tasks: view.tasks.filter((task) => !wasRejectedBefore(task)) }),
    });
  } catch (error) {
    const task = crashes.lastFailed;
    if (task === undefined || session.signal.aborted) throw error;
    const { lastLines } = await endOfLog(session.logs, task.id, session.signal);
    const lines = await new HiddenValues(stackOf({ annotations: task.serviceAnnotations })).lines(session, lastLines);
    const failure = { id: restore.id, restore, failingServiceId: serviceId };
    if (isSwarmError(error, Code.ABORTED)) await session.restores.closeRestore(failure, session.call);
    session.report.explain({ logs: [{ of: task.serviceAnnotations?.name ?? task.id, lines }] });
    throw error;
  }
}

function checkFlags(volumes: readonly string[], flags: RestoreFlags): void {
  if ((flags.stack ?? '') === '' && flags.all !== true ? volumes.length === 0 : volumes.length > 0) {
    throw new UsageError(
      'name the volumes, such as shop_pg, or else their stack with --stack, or all stacks with --all',
    );
  }
  for (const [flag, others] of Object.entries(EXCLUDED)) {
    const other = others.find((name) => flags[name] !== undefined);
    if (flag in flags && other !== undefined) throw new UsageError(`--${flag}: cannot be used with --${other}`);
  }
  if (flags.as !== undefined && volumes.length > 1) throw new UsageError('--as: name only one volume');
  if (flags.as !== undefined && (!isVolumeName(flags.as) || flags.as.length < 2)) {
    throw new UsageError(
      `--as ${flags.as}: write a name of two or more letters, digits, _ . or -, such as shop_uploads2`,
    );
  }
}

function modeIn({ as, test, undo }: RestoreFlags): RestoreMode {
  if (as !== undefined) return RestoreMode.COPY;
  if (undo === true) return RestoreMode.UNDO;
  return test === true ? RestoreMode.TEST : RestoreMode.REPLACE;
}

/** Scripts always need `--yes`, so that flag cannot also be the consent to an empty volume. */
async function agree(session: Session, plan: PlanRestoreResponse, { volumes }: Restore, flags: RestoreFlags) {
  const mode = modeIn(flags);
  const shownName = await readVolumeNames(session);
  await session.report.notices([...volumes.flatMap((one) => planNotices(one, mode, shownName)), ...plan.notices]);
  if (mode === RestoreMode.COPY || mode === RestoreMode.TEST || volumes.length === 0) return session.report.settle();
  if (plan.services.length > 0)
    await session.report.note(`for the switch, these services restart: ${listOf(plan.services, Infinity)}`);
  await session.report.warnOfLosses(
    plan.losses.map((loss) => ({ ...loss, text: loss.text.replace(loss.name, () => shownName(loss.name)) })),
  );
  if (plan.losses.length === 0) await session.report.notes(volumes.flatMap(keptLines));
  const question = mode === RestoreMode.UNDO ? 'Go back?' : 'No files are deleted. Restore, and switch over?';
  if (flags.yes !== true) return confirm(session, question);
  await session.report.settle();
  const lacking = volumes.filter(losesData).flatMap(({ place }) => place?.volume ?? []);
  if (lacking.length === 0 || flags.allowEmpty === true) return;
  throw refusal(
    `nothing was changed: to continue without the files of ${listOf(lacking, Infinity)}, add --allow-empty`,
  );
}

function nothingToDo(session: Session, { stack, mode, from }: RestoreRequest): Promise<void> {
  if (mode === RestoreMode.TEST || from !== undefined) {
    throw new SwarmError(
      Code.NOT_FOUND,
      `no volume of stack ${stack} has a backup job: see swarmctl data ls, or add --secret`,
    );
  }
  return session.print(`stack ${stack} has lost no volume; to restore one anyway, name it instead of --stack`);
}

async function showResult(session: Session, restore: Restore): Promise<void> {
  const { mode, copy = '' } = restore.request ?? {};
  await session.report.settle();
  await session.print(resultLines(restore).join('\n'));
  if (mode === RestoreMode.COPY) return session.report.note(copyNote(copy, restore.volumes[0]?.snapshot?.kind));
  if (mode !== RestoreMode.TEST) await session.report.detail(...restore.volumes.flatMap(keptLines));
  const undo = undoAdvice(restore);
  if (undo !== undefined) await session.report.note(`${undo.text}:\n  ${undo.command}`);
}

async function awaitEnd(session: Session, { id, request }: Restore, shownName: (volume: string) => string) {
  const words = { label: request?.mode === RestoreMode.TEST ? 'test' : 'restore', done: 'completed', prefix: '' };
  let noteDueMs = session.clock.monotonicMs() + SLOW_LOAD_MS;
  return asStep(session, words, async (show) => {
    const end = await awaitRestore(session, id, async (restore) => {
      const text = stepText(restore, shownName);
      if (text + restore.obstacle !== '') await show(text, { problem: obstacleText(restore) });
      const note = slowLoadText(restore);
      if (note === '' || restore.obstacle !== '' || session.clock.monotonicMs() < noteDueMs) return;
      noteDueMs = Infinity;
      await session.report.note(note);
    }).catch((error: unknown) => {
      const next = { text: 'the restore continues: repeat the command to follow it, or add --cancel' };
      session.report.explain({ interruption: 'stopped waiting', next });
      throw error;
    });
    const { obstacle, state, error, errorLines: lines } = end.restore;
    if (obstacle !== '') session.report.warn(`the swarm removes the scratch volume when it can: ${obstacle}`);
    if (state !== Restore_State.FAILED) return end;
    session.report.explain({ logs: [{ of: `the ${words.label}`, lines }], standing: alternativeLines(end.restore) });
    throw new SwarmError(Code.ABORTED, error);
  });
}

async function cancel(session: Session, volumes: readonly string[], stack: string): Promise<void> {
  const answer = await session.restores
    .cancelRestore({ volumes: [...volumes], stack }, session.call)
    .catch(unlessUnknown);
  if (answer === undefined) throw refusal('the leader runs stock Docker, so no restore is in progress');
  if (answer.ids.length === 0)
    throw new SwarmError(Code.NOT_FOUND, `no restore of ${stack || listOf(volumes)} is in progress`);
  for (const id of answer.ids) {
    const { restore } = await awaitRestore(session, id, () => undefined);
    if (restore.state === Restore_State.DONE)
      throw refusal('it is too late: the restore has succeeded; --undo reverts it');
    await session.print(restore.error);
  }
}

async function underStockLeader(session: Session, request: RestoreRequest, node: Node | undefined): Promise<void> {
  const { volumes, copy, snapshot: id, from, repository } = request;
  if (request.mode !== RestoreMode.COPY || node === undefined) throw refusal(OLDER_LEADER);
  await restoreCopy(session, { volume: volumes[0] ?? '', copy, node, id, from, repository }, (event) => {
    if (event.kind === 'restoring') {
      const { what, cautions } = describeSnapshot(event);
      return session.report.note([`restoring ${what}`, ...cautions.map(noticeLine)].join('\n'));
    }
    return event.kind === 'interrupted'
      ? session.report.note(`swarmctl: interrupted; ${event.warning}`)
      : jobNotes(session)(event);
  });
  await session.print(`${copy} is on ${nodeName(node)}`);
  await session.report.note(copyNote(copy));
}

function copyNote(copy: string, kind = 'files'): string {
  const seen = kind === 'files' ? 'its files are verified' : 'the database has loaded the dump';
  return `${seen}; to use the copy, give a volume "name: ${copy}" in its file; a restore without --as needs no such change`;
}
