import { Option } from 'commander';

import { nameOf, type TaskSpec } from '../../../api/index.js';
import { argv, Code, commandLine, ignoreMissing, isSwarmError, listOf, SwarmError } from '../../../base/index.js';
import { keptNodePaths } from '../../../features/adoption/client/adopted-project.js';
import { BackupRuns, notesOfRun, whyRunFailed, type ScriptEvent } from '../../../features/backups/client/backup.js';
import { repositoryWaits } from '../../../features/backups/client/repository-waits.js';
import { taskFrom, type RepositorySettings } from '../../../features/backups/client/repository.js';
import { scheduleBackups } from '../../../features/backups/client/schedule.js';
import { backupsOfStack } from '../../../features/backups/client/stack-volumes.js';
import { KEEP_DEFAULT, PAUSE_DEFAULT_MS, RESTIC_IMAGE, SECRET_FILE } from '../../../features/backups/model/index.js';
import type { Report } from '../../../features/connection.js';
import { followAsStep } from '../as-step.js';
import { forEach } from '../each.js';
import { readVolumeNames } from '../names.js';
import { repeatedOption, type Noun } from '../program.js';
import { eventText, type EventTexts } from '../render/events.js';
import { Failure } from '../render/report.js';
import { resolve } from '../../../features/resolve.js';
import { WAIT_OPTIONS } from '../service/options.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { parseBind } from '../values/mounts.js';
import { COMMAND_TEXTS } from './stack-daily.js';

const TEXTS: EventTexts<ScriptEvent> = {
  'job left': COMMAND_TEXTS['job left'],
  errors: ({ lines }) => lines.map((line) => `  ${line}`).join('\n'),
};

export interface RepositoryFlags {
  readonly secret?: string;
  readonly image?: string;
  readonly network?: string;
  readonly bind?: readonly string[];
}

interface BackupFlags extends RepositoryFlags, WaitFlags {
  readonly stack?: string;
  readonly testSchedule?: string;
  readonly schedule?: string;
  readonly keep?: string;
  readonly pause?: string;
  readonly allowChanges?: boolean;
}

export function addBackupCommand(noun: Noun): void {
  noun.command(
    {
      usage: 'backup [volume]',
      synopsis: '[options] <volume>\n       swarmctl data backup [options] --stack STACK',
      description: 'Back up a volume and the others of its service now; with --schedule, first give it a job',
      options: [
        new Option('--stack <stack>', 'back up all volumes of a stack that have a backup job, service by service'),
        new Option(
          '--schedule <cron>',
          "create or replace the job of a volume that is in no Compose project: '0 3 * * *'",
        ),
        new Option('--keep <counts>', `snapshot retention policy (default ${KEEP_DEFAULT})`),
        new Option(
          '--pause <duration>',
          `maximum pause of the volume's containers, or off (default ${PAUSE_DEFAULT_MS / 1_000}s)`,
        ),
        new Option('--test-schedule <cron>', 'when the swarm tests the backup, or off (default: weekly)'),
        new Option('--allow-changes', 'accept snapshots during which files kept changing'),
        ...repositoryOptions(),
        ...WAIT_OPTIONS(),
      ],
    },
    backUp,
  );
}

export function repositoryOptions(): readonly Option[] {
  return [
    new Option('--secret <name>', "the secret with the repository, instead of the job's settings"),
    new Option('--image <image>', `with --secret: an image with restic and BusyBox (default ${RESTIC_IMAGE})`),
    new Option('--network <network>', 'with --secret: the network of the repository'),
    repeatedOption('--bind <mount>', 'with --secret: a directory of the node (source:target); may be repeated'),
  ];
}

export async function backUp(session: Session, [volume = '']: readonly string[], flags: BackupFlags): Promise<void> {
  const { stack = '' } = flags;
  if ((stack === '') === (volume === ''))
    throw new UsageError('name a volume, such as shop_pg, or else a stack with --stack');
  if (stack === '') return backUpService(session, volume, flags);
  if (flags.schedule !== undefined || describesJob(flags)) {
    throw new UsageError('--stack: runs the jobs as they are; to create or change a job, name its volume');
  }
  const { covered, uncovered } = await backupsOfStack(session, stack);
  if (uncovered.length > 0) await session.report.note(`note: no job backs up ${listOf(uncovered, Infinity)}`);
  const paths = listOf(await keptNodePaths(session, stack), Infinity);
  if (paths !== '')
    await session.report.note(`note: only the server has ${paths}, and no job backs that up: keep a copy`);
  const runs = new BackupRuns(session);
  // The output ends with the failures, also if later volumes succeed.
  const failures: Failure[] = [];
  await forEach(session, covered, (one) =>
    backUpVolume(session, runs, one, flags).catch((error: unknown) => {
      if (!(error instanceof Failure)) throw error;
      failures.push(error);
    }),
  ).catch(async (error: unknown) => {
    for (const failure of failures) await session.report.failure(failure);
    throw error;
  });
  for (const failure of failures.slice(0, -1)) await session.report.failure(failure);
  if (failures.length > 0) throw failures.at(-1);
}

/** Only the volume that the user has named decides the exit code. */
async function backUpService(session: Session, volume: string, flags: BackupFlags): Promise<void> {
  await writeJob(session, volume, flags);
  const runs = new BackupRuns(session);
  await backUpVolume(session, runs, volume, flags);
  for (const other of flags.detach === true ? [] : runs.volumes.filter((one) => one !== volume)) {
    await backUpVolume(session, runs, other, flags).catch((error: unknown) => {
      if (!(isSwarmError(error) || error instanceof Failure) || session.signal.aborted) throw error;
      session.report.warn(`${other}: ${error.message}`);
    });
  }
}

function describesJob({ secret, image, network, bind, keep, pause, allowChanges, testSchedule }: BackupFlags): boolean {
  return [secret, image, network, bind, keep, pause, allowChanges, testSchedule].some((flag) => flag !== undefined);
}

async function backUpVolume(session: Session, runs: BackupRuns, volume: string, flags: BackupFlags): Promise<void> {
  const run = await runs.of(volume);
  if (flags.detach === true) return session.print(run.spec?.annotations?.name ?? run.id);
  const name = (await readVolumeNames(session))(volume);
  try {
    const words = { label: `backup of ${name}`, isMinor: true };
    await followAsStep(session, run.id, { aim: 'end', waitsOf: repositoryWaits(session) }, words);
  } catch (error) {
    if (!isSwarmError(error, Code.ABORTED)) throw error;
    const logs: { of: string; lines: readonly string[] }[] = [];
    const reason = await whyRunFailed(session, run, (event) => {
      if (event.kind === 'errors') logs.push({ of: 'the backup', lines: event.lines });
    });
    throw new Failure(`the backup of ${name} failed: ${reason ?? error.message}`, { logs });
  }
  for (const line of await notesOfRun(session, run)) await session.report.note(line.replace(': ', () => `: ${name}: `));
  await session.print(`${volume} is backed up`);
}

async function writeJob(session: Session, volume: string, flags: BackupFlags): Promise<void> {
  const { schedule, secret, keep, pause, allowChanges, testSchedule: test } = flags;
  if (schedule === undefined) {
    if (!describesJob(flags)) return;
    throw new UsageError(
      "--schedule: the other flags describe a job, so add its schedule, such as --schedule '0 3 * * *'",
    );
  }
  const repository = secret === undefined ? undefined : await repositoryIn(session, flags);
  const allowsChanges = allowChanges === true;
  const job = await scheduleBackups(session, { volume, schedule, keep, pause, allowsChanges, test, repository });
  await session.report.note(`job ${nameOf(job)} backs up ${volume} at ${schedule} (UTC)`);
  await session.report.detail(`swarmctl service rm ${nameOf(job)} removes the job`);
}

async function repositoryIn(session: Session, flags: RepositoryFlags): Promise<RepositorySettings | undefined> {
  const { secret: name, image, network, bind = [] } = flags;
  if (name === undefined) {
    const lonely = (['image', 'network', 'bind'] as const).find((flag) => flags[flag] !== undefined);
    if (lonely === undefined) return undefined;
    throw new UsageError(`--${lonely}: add --secret; without it, the backup job's settings apply`);
  }
  const mounts = bind.map((text) => parseBind('--bind', text));
  const secret = await resolve(session, 'secret', name).catch(ignoreMissing);
  if (secret === undefined) {
    const command = commandLine(argv`docker secret create ${name} ${SECRET_FILE}`);
    throw new SwarmError(Code.NOT_FOUND, `there is no secret ${name}: run ${command}`);
  }
  const networkId = network === undefined ? undefined : (await resolve(session, 'network', network)).id;
  return { secret, image, networkId, mounts };
}

/** Undefined without `--secret`. */
export async function repositoryTaskIn(session: Session, flags: RepositoryFlags): Promise<TaskSpec | undefined> {
  const settings = await repositoryIn(session, flags);
  return settings && taskFrom(settings);
}

export function jobNotes(session: Session): Report<ScriptEvent> {
  return (event) => session.report.note(eventText(TEXTS, event));
}
