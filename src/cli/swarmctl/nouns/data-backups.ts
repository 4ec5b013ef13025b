import { Option } from 'commander';

import { hasFailed, statusMs, type Node } from '../../../api/index.js';
import { Code, isSwarmError, SwarmError } from '../../../base/index.js';
import { startRun } from './cron.js';
import { repeatedOption, type Noun } from '../program.js';
import { humanSize } from '../render/human.js';
import { renderJson } from '../render/json.js';
import type { Column } from '../render/table.js';
import { followService } from '../service/follow.js';
import { WAIT_OPTIONS } from '../service/options.js';
import { timeoutOf, type WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { KEEP_DEFAULT, RESTIC_IMAGE } from '../../../features/backups/client/job.js';
import { explainFailure } from '../../../features/backups/client/run-script.js';
import {
  backupJobs,
  jobOfVolume,
  noJob,
  repositoryOf,
  type RepositoryFlags,
} from '../../../features/backups/client/repository.js';
import { restore } from '../../../features/backups/client/restore.js';
import { scheduleBackups, type ScheduleFlags } from '../../../features/backups/client/schedule.js';
import { noSnapshots, readSnapshots, shortId, snapshotsOf } from '../../../features/backups/client/snapshots.js';

const COLUMNS: readonly Column[] = [
  { title: 'ID', weight: 9 },
  { title: 'Time (UTC)', weight: 8 },
  { title: 'Volume', weight: 6 },
  { title: 'State', weight: 7 },
  { title: 'Files', weight: 1 },
  { title: 'Size', weight: 2 },
];

type ResolveNode = (session: Session, given: string) => Promise<Node>;

interface ReadFlags extends RepositoryFlags {
  readonly node?: string;
}

interface RestoreFlags extends ReadFlags {
  readonly as?: string;
  readonly snapshot?: string;
}

/** Adds `data backup`, `data snapshots` and `data restore`. */
export function addBackupCommands(noun: Noun, resolveNode: ResolveNode): void {
  noun.command(
    {
      usage: 'backup <volume>',
      description: 'Back up a volume now; with --schedule, first give it a backup job',
      options: [
        new Option(
          '--schedule <cron>',
          "create or replace the job of a volume that is in no Compose project: '0 3 * * *'",
        ),
        new Option('--keep <counts>', `the snapshots that stay (default ${KEEP_DEFAULT})`),
        new Option('--allow-changes', 'accept snapshots during which files kept changing'),
        ...repositoryOptions(),
        ...WAIT_OPTIONS(),
      ],
    },
    backUp,
  );
  noun.command<ReadFlags>(
    {
      usage: 'snapshots [volume]',
      description: 'List the backups of a volume; with only --secret, those of the whole repository',
      options: [new Option('--node <node>', 'the node that reads the repository'), ...repositoryOptions()],
    },
    (session, [volume], flags) => listSnapshots(session, volume, flags, resolveNode),
  );
  noun.command<RestoreFlags>(
    {
      usage: 'restore <volume>',
      description: 'Restore a backup into a new volume, and verify it; never overwrites',
      options: [
        new Option('--as <name>', 'the name of the new volume'),
        new Option('--node <node>', 'the node of the new volume'),
        new Option('--snapshot <id>', 'the snapshot (default: the newest that is finished)'),
        ...repositoryOptions(),
      ],
    },
    async (session, [volume = ''], flags) => {
      if (flags.as === undefined) throw new UsageError(`--as: name the new volume, such as --as ${volume}2`);
      if (flags.node === undefined) throw new UsageError('--node: name the node of the new volume, such as --node w2');
      const node = await resolveNode(session, flags.node);
      await restore(session, { volume, target: flags.as, node, snapshot: flags.snapshot }, flags);
    },
  );
}

function repositoryOptions(): readonly Option[] {
  return [
    new Option('--secret <name>', "the secret with the repository, in place of the job's settings"),
    new Option('--image <image>', `with --secret: an image with restic and BusyBox (default ${RESTIC_IMAGE})`),
    new Option('--network <network>', 'with --secret: the network of the repository'),
    repeatedOption('--bind <mount>', 'with --secret: a directory of the node (source:target); may be repeated'),
  ];
}

async function backUp(
  session: Session,
  [volume = '']: readonly string[],
  flags: ScheduleFlags & WaitFlags,
): Promise<void> {
  const timeoutMs = timeoutOf(flags);
  const run = await startRun(session, await jobName(session, volume, flags));
  if (flags.detach === true) return session.print(run.spec?.annotations?.name ?? run.id);
  try {
    await followService(session, run.id, { aim: 'end', timeoutMs });
  } catch (error) {
    if (!isSwarmError(error, Code.ABORTED)) throw error;
    const { tasks } = await session.control.listTasks({ filters: { serviceIds: [run.id] } }, session.call);
    const [last] = tasks.filter(hasFailed).sort((a, b) => statusMs(b) - statusMs(a));
    if (last === undefined) throw error;
    throw new SwarmError(Code.ABORTED, `the backup of ${volume} failed: ${await explainFailure(session, last)}`);
  }
  await session.print(`${volume} is backed up`);
}

async function jobName(session: Session, volume: string, flags: ScheduleFlags): Promise<string> {
  const jobs = await backupJobs(session);
  const job = jobOfVolume(jobs, volume);
  if (flags.schedule !== undefined) return scheduleBackups(session, volume, flags, job);
  const { secret, image, network, bind, keep, allowChanges } = flags;
  if ([secret, image, network, bind, keep, allowChanges].some((flag) => flag !== undefined)) {
    throw new UsageError(
      "--schedule: the other flags describe a job, so add its times, such as --schedule '0 3 * * *'",
    );
  }
  if (job !== undefined) return job.spec?.annotations?.name ?? job.id;
  throw noJob(volume, jobs, 'label it in its Compose project, or add --schedule and --secret');
}

async function listSnapshots(
  session: Session,
  volume: string | undefined,
  flags: ReadFlags,
  resolveNode: ResolveNode,
): Promise<void> {
  const repository = await repositoryOf(session, volume, flags);
  const node = flags.node === undefined ? undefined : await resolveNode(session, flags.node);
  const all = await readSnapshots(session, repository, node?.id);
  const shown = volume === undefined ? all : snapshotsOf(all, volume, repository.series);
  const rows = shown.map((one) => [
    shortId(one),
    one.time.slice(0, 19).replace('T', ' '),
    one.volume,
    one.state,
    `${one.files}`,
    humanSize(BigInt(one.bytes)),
  ]);
  await session.print(session.flags.json ? renderJson(shown) : session.table(COLUMNS, rows));
  if (volume !== undefined && shown.length === 0) await session.note(noSnapshots(volume, all));
}
