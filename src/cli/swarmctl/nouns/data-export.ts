import { Option } from 'commander';

import { explainStockLeader } from '../../../api/index.js';
import { humanSize } from '../../../base/index.js';
import { shortId, type Snapshot } from '../../../features/backups/model/index.js';
import { resolveReadyNode } from '../../../features/resolve.js';
import type { Noun } from '../program.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { repositoryOptions, repositoryTaskIn, type RepositoryFlags } from './data-backups.js';
import { kindText } from './restore-texts.js';

interface ExportFlags extends RepositoryFlags {
  readonly snapshot?: string;
  readonly from?: string;
  readonly node?: string;
}

export function addExportCommand(noun: Noun): void {
  noun.command<ExportFlags>(
    {
      usage: 'export <volume> [path]',
      description: "Write a backup's dump to standard output, or one of its files, or a folder as a tar archive",
      options: [
        new Option('--snapshot <id>', 'the snapshot (default: the newest that is finished)'),
        new Option('--from <stack>', 'use the snapshot of another stack, or of STACK@SWARM in another swarm'),
        new Option('--node <node>', 'the node that reads the repository'),
        ...repositoryOptions(),
      ],
    },
    (session, [volume = '', path], flags) =>
      writeExport(session, volume, path, flags).catch(explainStockLeader('export a dump')),
  );
}

async function writeExport(
  session: Session,
  volume: string,
  path: string | undefined,
  flags: ExportFlags,
): Promise<void> {
  const { snapshot, from, node } = flags;
  if (snapshot !== undefined && from !== undefined) throw new UsageError('--snapshot: cannot be used with --from');
  if (session.terminal.columns !== undefined)
    throw new UsageError('the output is a terminal: redirect it to a file, as with >dump.sql');
  const nodeId = node === undefined ? '' : (await resolveReadyNode(session, node)).id;
  const request = { volume, path, nodeId, snapshot, from, repository: await repositoryTaskIn(session, flags) };
  for await (const part of session.restores.exportDump(request, session.stream)) {
    const one = part.snapshot as Snapshot | undefined;
    if (one === undefined) await session.terminal.write(part.data);
    else if (path !== undefined)
      await session.report.note(`exporting ${path} from snapshot ${shortId(one)} of ${one.time}`);
    else
      await session.report.note(
        `exporting snapshot ${shortId(one)} of ${one.time}: ${kindText(one.kind)}, ${humanSize(BigInt(one.bytes))}`,
      );
  }
}
