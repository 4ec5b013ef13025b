import { Option } from 'commander';

import { PruneResultSchema, shownNodeName, type PruneResult } from '../../../api/index.js';
import { counted, humanSize, oneLine } from '../../../base/index.js';
import { pruneNodes, type PruneOptions } from '../../../features/disks/client/prune.js';
import { ReportedFailure, type Noun } from '../program.js';
import { messageJson, renderJson } from '../render/json.js';
import type { Session } from '../session.js';

export function addNodePrune(noun: Noun): void {
  noun.command<{ readonly plan?: boolean; readonly foreign?: boolean }>(
    {
      usage: 'prune [nodes...]',
      description: 'Remove unused images, and old containers of stopped tasks (default: on all nodes)',
      options: [
        new Option('--plan', 'only show what would be removed'),
        new Option('--foreign', 'also remove images that swarmd did not pull, such as local builds'),
      ],
    },
    (session, nodes, { plan = false, foreign = false }) => prune(session, nodes, { dryRun: plan, foreign }),
  );
}

async function prune(session: Session, given: readonly string[], flags: PruneOptions): Promise<void> {
  const all = [];
  for await (const pruned of pruneNodes(session, given, flags)) {
    all.push(pruned);
    if (!session.flags.json) await show(session, oneLine(shownNodeName(pruned.node)), pruned.result, flags);
  }
  if (session.flags.json) {
    await session.print(
      renderJson(
        all.map(({ node, result }) => ({
          nodeId: node.id,
          name: shownNodeName(node),
          result: messageJson(PruneResultSchema, result),
        })),
      ),
    );
  }
  const isMissed = ({ errors, skipped }: PruneResult): boolean =>
    errors.length > 0 || (given.length > 0 && skipped !== '');
  if (all.some(({ result }) => isMissed(result))) throw new ReportedFailure();
}

async function show(session: Session, name: string, result: PruneResult, { dryRun }: PruneOptions): Promise<void> {
  const { removed, containers, recent, foreign, errors, skipped } = result;
  if (skipped !== '') return session.print(`${name}: skipped: ${skipped}`);
  const bytes = removed.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0n);
  const images = `${counted(removed.length, 'image')}${bytes > 0n ? ` (${humanSize(bytes)})` : ''}`;
  const lines = [
    `${name}: ${dryRun === true ? 'would remove' : 'removed'} ${images} and ${counted(containers, 'container')}`,
    ...removed.map(({ id, names, sizeBytes }) => `  ${oneLine(names[0] ?? id)}  ${humanSize(sizeBytes)}`),
    ...(recent > 0 ? [`  kept ${counted(recent, 'image')} pulled or used within the last hour`] : []),
    ...(foreign > 0 ? [`  kept ${counted(foreign, 'image')} that only --foreign removes`] : []),
  ];
  if (errors.length === 0 || removed.length + containers > 0) await session.print(lines.join('\n'));
  for (const error of errors) await session.report.note(`swarmctl: ${name}: ${oneLine(error)}`);
}
