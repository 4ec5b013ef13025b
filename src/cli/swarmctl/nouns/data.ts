import { Option } from 'commander';

import {
  DataVolumeSchema,
  msFromTimestamp,
  stockLeaderRefusal,
  Notice_Kind,
  noticeLine,
  type Notice,
  type DataVolume,
} from '../../../api/index.js';
import { argv, commandLine, humanSize, listOf, oneLine } from '../../../base/index.js';
import {
  assignVolumes,
  backupStateOf,
  forgetVolume,
  listVolumes,
  listVolumesAndCopies,
  planAssignment,
} from '../../../features/data/client/volumes.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { unnamedLosses } from '../../../specs/losses.js';
import { confirm } from '../confirm.js';
import { forEach } from '../each.js';
import { loseOption, nameLosses, type ConsentFlags } from '../losses.js';
import type { Program } from '../program.js';
import { ago } from '../render/human.js';
import { backupText } from '../render/last-backup.js';
import type { Column } from '../render/table.js';
import { resolveReadyNode } from '../../../features/resolve.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { parseMilliseconds } from '../values/duration.js';
import { addBackupCommand } from './data-backups.js';
import { addExportCommand } from './data-export.js';
import { moveAndShow } from './data-move.js';
import { addPruneCommand, noteOldCopies, printOldCopies } from './data-prune.js';
import { addRestoreCommand } from './data-restore.js';
import { addSnapshotsCommand, postponedLine } from './data-snapshots.js';

/** An older size is shown with its age. */
const FRESH_MS = 10_000;

/** At a terminal, the 64 digits of an anonymous volume would leave no room for the other columns. */
const SHORT_NAME_LENGTH = 12;

const COLUMNS: readonly Column[] = [
  { title: 'Volume', weight: 9, widthMin: 40 },
  { title: 'Node', weight: 8 },
  { title: 'State', weight: 7 },
  { title: 'Services', weight: 5 },
  { title: 'Earlier On', weight: 1 },
  { title: 'Size', weight: 4, widthMin: 9 },
  { title: 'Last Backup', weight: 3, widthMin: 14 },
  { title: 'Last Restore', weight: 2, widthMin: 14 },
  { title: 'Standby', weight: 4, widthMin: 14 },
];

interface ListFlags {
  readonly quiet?: boolean;
  readonly old?: boolean;
}

interface MoveFlags extends WaitFlags, ConsentFlags {
  readonly to?: string;
  readonly replace?: boolean;
  readonly ignoreRoom?: boolean;
  readonly stallTimeout?: string;
}

interface AssignFlags extends ConsentFlags {
  readonly node?: string;
}

export function addDataCommands(program: Program): void {
  const noun = program.noun('data', 'Find, move and back up the local volumes that tasks are pinned to');
  const quiet = new Option('-q, --quiet', 'only print names');
  noun.command(
    {
      usage: 'ls',
      aliases: ['list'],
      description: 'List volumes with their nodes, sizes and last backups, and their old copies',
      options: [quiet, new Option('--old', 'list only the old copies, on standard output')],
    },
    list,
  );
  noun.command(
    {
      usage: 'move <volumes...>',
      description: 'Copy volumes to another node while their tasks run, then restart the tasks there',
      options: [
        new Option('--to <node>', 'the new node'),
        new Option('--replace', 'replace volumes of these names that the new node has; changed files are set aside'),
        new Option('--ignore-room', 'try although the new node seems to lack free space, as when its disk compresses'),
        new Option('--stall-timeout <duration>', 'give up when the copy makes no progress for this time (default: 5m)'),
        new Option(
          '-d, --detach',
          'do not wait until the tasks run; the copy still needs this command, and ends with it',
        ),
        new Option('--timeout <duration>', 'give up after this time; that cancels an unfinished copy'),
        loseOption(),
      ],
    },
    move,
  );
  noun.command(
    {
      usage: 'assign <volumes...>',
      description: 'Assign volumes to a node, after a node was lost or has rejoined; copies nothing',
      options: [
        new Option('--node <node>', 'the node whose files to use'),
        new Option('-y, --yes', 'do not prompt for confirmation'),
        loseOption(),
      ],
    },
    assign,
  );
  noun.command(
    { usage: 'forget <volumes...>', description: 'Forget volumes that you no longer need; removes no files' },
    (session, volumes) =>
      forEach(session, volumes, async (volume) => {
        await forgetVolume(session, volume);
        await session.print(volume);
      }),
  );
  addPruneCommand(noun);
  addBackupCommand(noun);
  addSnapshotsCommand(noun);
  addExportCommand(noun);
  addRestoreCommand(noun);
}

async function list(session: Session, _args: readonly string[], flags: ListFlags): Promise<void> {
  const isQuiet = flags.quiet === true;
  if (flags.old !== true && isQuiet) return printVolumes(session, await listVolumes(session, false), true);
  const { volumes, oldCopies } = await listVolumesAndCopies(session);
  if (flags.old === true) {
    if (oldCopies === undefined) throw stockLeaderRefusal('list old copies');
    return printOldCopies(session, oldCopies, isQuiet);
  }
  await printVolumes(session, volumes, false);
  if (oldCopies !== undefined && !session.flags.json) await noteOldCopies(session, oldCopies);
}

async function printVolumes(session: Session, volumes: readonly DataVolume[], isQuiet: boolean): Promise<void> {
  const nowMs = session.clock.nowMs();
  const objects = volumes.map((volume) => ({ ...volume, id: volume.name }));
  const isBrief = session.terminal.columns !== undefined && !session.report.isVerbose;
  const rows = async () =>
    volumes.map((one) => [
      isBrief && isAnonymousName(one.name) ? `${one.name.slice(0, SHORT_NAME_LENGTH)}…` : one.name,
      one.hostname,
      one.state,
      one.services.filter((name) => !isBrief || name !== one.backupJob).join(', '),
      one.earlierHostnames.join(', '),
      sizeText(one, nowMs),
      backupText(one, nowMs),
      restoreText(one, nowMs),
      standbyText(one, nowMs),
    ]);
  await session.printList({ schema: DataVolumeSchema, objects, columns: COLUMNS, rows }, isQuiet);
  if (session.flags.json) return;
  for (const { name, sizeBytes, sizeNote, isUnavailable, backupTest } of volumes) {
    if (sizeBytes === undefined && sizeNote !== '' && !isUnavailable)
      await session.report.note(oneLine(`the size of ${name} is unknown: ${sizeNote}`));
    if (backupTest?.postponed && !backupTest.isOff)
      await session.report.note(postponedLine(name, backupTest.postponed));
  }
  for (const [note, own] of Map.groupBy(volumes, ({ standby }) => standby?.note ?? '')) {
    if (note !== '')
      await session.report.note(oneLine(`standby copy of ${listOf(own.map(({ name }) => name))}: ${note}`));
  }
  // A job knows only its own runs. The volume may have had another job, as before its stack was renamed.
  for (const { name, backupJob } of volumes.filter((one) => backupStateOf(one) === 'none by this job')) {
    const command = commandLine(argv`swarmctl data snapshots ${name}`);
    await session.report.note(
      oneLine(`${backupJob} has not run yet; to see any snapshots by earlier jobs: ${command}`),
    );
  }
}

function sizeText({ sizeBytes, measuredAt }: DataVolume, nowMs: number): string {
  if (sizeBytes === undefined) return 'unknown';
  const isFresh = nowMs - msFromTimestamp(measuredAt) < FRESH_MS;
  return isFresh ? humanSize(sizeBytes) : `${humanSize(sizeBytes)} (${ago(measuredAt, nowMs)})`;
}

function standbyText({ standby }: DataVolume, nowMs: number): string {
  if (standby === undefined || standby.hostname === '') return standby ? 'none' : '';
  return standby.at === undefined ? standby.hostname : `${standby.hostname}, ${ago(standby.at, nowMs)}`;
}

function restoreText({ backupTest, backedUpAt }: DataVolume, nowMs: number): string {
  if (backupTest === undefined) return '';
  const good = ago(backupTest.restoredAt, nowMs);
  if (backupTest.hasFailed) return good === '' ? 'test failed' : `test failed; last good ${good}`;
  if (good !== '' || backedUpAt === undefined) return good;
  return backupTest.isOff ? 'tests off' : 'not tested yet';
}

async function move(session: Session, volumes: readonly string[], flags: MoveFlags): Promise<void> {
  if (flags.to === undefined) throw new UsageError('--to: name the new node, such as --to w2');
  const stallMs = stallMsOf(flags);
  const node = await resolveReadyNode(session, flags.to);
  const replace = flags.replace === true;
  const ignoreRoom = flags.ignoreRoom === true;
  const request = {
    volumes: [...volumes],
    nodeId: node.id,
    replace,
    ignoreRoom,
    stallMs,
    lose: [...(flags.lose ?? [])],
  };
  await moveAndShow(session, request, flags.to, { detach: flags.detach === true, isResult: true });
}

function stallMsOf({ stallTimeout }: MoveFlags): bigint {
  if (stallTimeout === undefined) return 0n;
  const ms = parseMilliseconds('--stall-timeout', stallTimeout);
  if (ms < 1_000) throw new UsageError('--stall-timeout: must be at least 1s, such as 30m');
  return BigInt(Math.round(ms));
}

async function assign(session: Session, volumes: readonly string[], flags: AssignFlags): Promise<void> {
  if (flags.node === undefined) throw new UsageError('--node: name the node that has the files, such as --node w2');
  const node = await resolveReadyNode(session, flags.node);
  const request = { volumes: [...volumes], nodeId: node.id };
  const { notices, losses } = await planAssignment(session, request);
  const isWarning = ({ kind }: Notice): boolean => kind === Notice_Kind.WARNING;
  await session.report.notes(notices.filter((notice) => !isWarning(notice)).map(noticeLine));
  await session.report.notices(notices.filter(isWarning));
  await session.report.warnOfLosses(losses);
  if (unnamedLosses(losses, flags.lose ?? []).some(({ isUncertain }) => !isUncertain)) {
    const command = commandLine(argv`swarmctl data move ${volumes} --to ${flags.node}`);
    await session.report.note('data assign copies nothing', { text: 'to take the current files along', command });
  }
  const lose = await nameLosses(session, losses, flags);
  await session.report.settle();
  if (flags.yes !== true) await confirm(session, 'Assign?');
  await assignVolumes(session, { ...request, lose });
  for (const volume of volumes) await session.print(`${volume} is on ${flags.node}`);
}
