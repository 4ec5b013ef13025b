import { Option } from 'commander';

import { explainOlderLeader, PruneResultSchema, type Node, type PruneResult } from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import { shownNodeName } from '../names.js';
import { ReportedFailure, type Noun } from '../program.js';
import { counted, humanSize } from '../render/human.js';
import { messageJson, renderJson } from '../render/json.js';
import { oneLine } from '../render/text.js';
import { resolveNode } from '../resolve.js';
import type { Session } from '../session.js';

const NODES_AT_ONCE = 16;

interface PruneFlags {
  readonly dryRun?: boolean;
  readonly foreign?: boolean;
}

export function addNodePrune(noun: Noun): void {
  noun.command<PruneFlags>(
    {
      usage: 'prune [nodes...]',
      description: 'Remove images that nothing needs, and old containers of ended tasks (default: on all nodes)',
      options: [
        new Option('--dry-run', 'only show what would be removed'),
        new Option('--foreign', 'also images that swarmd did not fetch, such as those that people built'),
      ],
    },
    prune,
  );
}

async function prune(session: Session, given: readonly string[], flags: PruneFlags): Promise<void> {
  const nodes = await chosenNodes(session, given);
  const all = [];
  for (let at = 0; at < nodes.length; at += NODES_AT_ONCE) {
    all.push(
      ...(await Promise.all(
        nodes.slice(at, at + NODES_AT_ONCE).map(async (node) => ({ node, result: await ask(session, node, flags) })),
      )),
    );
    if (session.flags.json) continue;
    for (const { node, result } of all.slice(at)) await show(session, oneLine(shownNodeName(node)), result, flags);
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

async function chosenNodes(session: Session, given: readonly string[]): Promise<readonly Node[]> {
  const nodes =
    given.length === 0
      ? (await session.control.listNodes({}, session.call)).nodes
      : await Promise.all(given.map((name) => resolveNode(session, name)));
  return [...new Map(nodes.map((node) => [node.id, node])).values()].sort((a, b) =>
    compareTexts(shownNodeName(a), shownNodeName(b)),
  );
}

async function ask(
  session: Session,
  { id }: Node,
  { dryRun = false, foreign = false }: PruneFlags,
): Promise<PruneResult> {
  return await session.cleanup
    .pruneNode({ nodeId: id, dryRun, foreign }, session.stream)
    .catch(explainOlderLeader('prune'));
}

async function show(session: Session, name: string, result: PruneResult, { dryRun }: PruneFlags): Promise<void> {
  const { removed, containers, recent, foreign, errors, skipped } = result;
  if (skipped !== '') return session.print(`${name}: skipped: ${skipped}`);
  const bytes = removed.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0n);
  const images = `${counted(removed.length, 'image')}${bytes > 0n ? ` (${humanSize(bytes)})` : ''}`;
  const lines = [
    `${name}: ${dryRun === true ? 'would remove' : 'removed'} ${images} and ${counted(containers, 'container')}`,
    ...removed.map(({ id, names, sizeBytes }) => `  ${oneLine(names[0] ?? id)}  ${humanSize(sizeBytes)}`),
    ...(recent > 0 ? [`  kept ${counted(recent, 'image')} fetched or used within the last hour`] : []),
    ...(foreign > 0 ? [`  kept ${counted(foreign, 'image')} that only --foreign removes`] : []),
  ];
  if (errors.length === 0 || removed.length + containers > 0) await session.print(lines.join('\n'));
  for (const error of errors) await session.note(`swarmctl: ${name}: ${oneLine(error)}`);
}
