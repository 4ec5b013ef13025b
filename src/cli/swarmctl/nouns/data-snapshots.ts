import { Option } from 'commander';

import { minuteText, msFromTimestamp, type BackupTests } from '../../../api/index.js';
import { humanSize, oneLine } from '../../../base/index.js';
import { readRepository } from '../../../features/backups/client/stock-leader.js';
import {
  hasOnlyFilesTested,
  isOfSwarm,
  noSnapshots,
  originOf,
  shortId,
  snapshotsOf,
  verdictOn,
  type Lineage,
  type Snapshot,
} from '../../../features/backups/model/index.js';
import { withRetries } from '../../../features/connection.js';
import { unlessUnknown } from '../../../features/leader-abilities.js';
import { resolveReadyNode } from '../../../features/resolve.js';
import type { Noun } from '../program.js';
import { renderJson } from '../render/json.js';
import type { Column } from '../render/table.js';
import type { Session } from '../session.js';
import { jobNotes, repositoryOptions, repositoryTaskIn, type RepositoryFlags } from './data-backups.js';
import { kindText } from './restore-texts.js';

const COLUMNS: readonly Column[] = [
  { title: 'ID', weight: 9 },
  { title: 'Time (UTC)', weight: 8 },
  { title: 'Volume', weight: 4 },
  { title: 'State', weight: 7 },
  { title: 'Files', weight: 1 },
  { title: 'Size', weight: 2 },
  { title: 'Kind', weight: 5 },
  { title: 'Taken By', weight: 6 },
  { title: 'Test', weight: 3 },
];

interface SnapshotFlags extends RepositoryFlags {
  readonly node?: string;
}

interface Listing {
  readonly snapshots: readonly Snapshot[];
  readonly lineage: Lineage;
  readonly note: string;
  readonly tests?: readonly BackupTests[];
}

export function addSnapshotsCommand(noun: Noun): void {
  noun.command<SnapshotFlags>(
    {
      usage: 'snapshots [volume]',
      description: "List the backups of a volume; without one, all in the swarm's repository, or in that of --secret",
      options: [new Option('--node <node>', 'the node that reads the repository'), ...repositoryOptions()],
    },
    async (session, [volume = ''], flags) => {
      const { snapshots, lineage, note, tests = [] } = await list(session, volume, flags);
      const rows = snapshots.map((one) => [
        shortId(one),
        one.time.slice(0, 19).replace('T', ' '),
        one.volume,
        one.state,
        `${one.files}`,
        humanSize(BigInt(one.bytes)),
        kindText(one.kind),
        isOfSwarm(one, lineage) ? one.host : originOf(one),
        verdictOn(one.id, tests) + (hasOnlyFilesTested(one.id, tests) ? ' (files only)' : ''),
      ]);
      const objects = snapshots.map((one) => ({
        ...one,
        isOfThisSwarm: isOfSwarm(one, lineage),
        test: verdictOn(one.id, tests),
        hasOnlyFilesTested: hasOnlyFilesTested(one.id, tests),
      }));
      await session.print(session.flags.json ? renderJson(objects) : session.table(COLUMNS, rows));
      if (note !== '') await session.report.note(note);
      for (const line of session.flags.json ? [] : tests.flatMap(testLines)) await session.report.note(line);
      if (session.flags.json || objects.every(({ isOfThisSwarm }) => isOfThisSwarm)) return;
      await session.report.note(
        'STACK@SWARM belongs to another swarm: a restore uses it only with --from or --snapshot',
      );
    },
  );
}

export function postponedLine(volume: string, reason: string): string {
  return oneLine(`the restore test of ${volume} was postponed: ${reason}`);
}

function testLines({ volume, restoredAt, results, postponed }: BackupTests): readonly string[] {
  const failures = results.filter(({ error }) => error !== '');
  return [
    ...(restoredAt
      ? [`a backup of ${volume} was last restored successfully at ${minuteText(msFromTimestamp(restoredAt))}`]
      : []),
    ...failures.flatMap(({ endedAt, error, errorLines }) => [
      `a restore test of ${volume} failed at ${minuteText(msFromTimestamp(endedAt))}: ${error}`,
      ...errorLines.map((line) => `  ${line}`),
    ]),
    ...(postponed === '' ? [] : [postponedLine(volume, postponed)]),
  ];
}

async function list(session: Session, volume: string, flags: SnapshotFlags): Promise<Listing> {
  const repository = await repositoryTaskIn(session, flags);
  const nodeId = flags.node === undefined ? '' : (await resolveReadyNode(session, flags.node)).id;
  const request = { volume, nodeId, repository };
  const answer = await withRetries(session, () => session.restores.listSnapshots(request, session.stream)).catch(
    unlessUnknown,
  );
  if (answer !== undefined) {
    const snapshots = answer.snapshots.map((message) => {
      const { $typeName: _, ...snapshot } = message;
      return snapshot as Snapshot;
    });
    return { ...answer, snapshots };
  }
  const { all, series, lineage } = await readRepository(session, request, jobNotes(session));
  const snapshots = volume === '' ? all : snapshotsOf(all, volume, series);
  return { snapshots, lineage, note: volume !== '' && snapshots.length === 0 ? noSnapshots(volume, all) : '' };
}
