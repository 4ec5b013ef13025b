import { Option } from 'commander';

import { stockLeaderRefusal, type NodeSpec } from '../../../api/index.js';
import { argv, Code, commandLine, counted, oneLine, SwarmError } from '../../../base/index.js';
import { drainAdvice } from '../../../features/data/client/node-advice.js';
import { memberAdviceFor, volumesOn, type NodeVolumes } from '../../../features/data/client/node-volumes.js';
import { isLeaderStock } from '../../../features/leader-abilities.js';
import { volumesToDrain } from '../../../features/previews/client/drained-previews.js';
import { followDrain, type DrainProgress, type DrainState } from '../../../features/rebalance/client/drain.js';
import { drainedNode, safelyDrainedNode } from '../../../features/rebalance/model/index.js';
import { asStep } from '../as-step.js';
import { forEach } from '../each.js';
import { listOption, type Noun } from '../program.js';
import { resolveNode } from '../../../features/resolve.js';
import type { Advice } from '../render/report.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { drainWithData, notePreviews, type MoveDataFlags } from './drain-data.js';

/** Maximum number of reasons that one line shows for waiting tasks. */
const REASONS_MAX = 3;

interface DrainFlags extends MoveDataFlags {
  readonly now?: boolean;
  readonly wait?: boolean;
  readonly moveData?: boolean;
}

/** Changes the spec of a node, and prints the node as the user typed it. */
export type ChangeNode = (session: Session, given: string, change: (spec: NodeSpec) => NodeSpec) => Promise<void>;

/** Adds `node drain`, which first starts replacements. With `--now` it stops the tasks at once, as SwarmKit does. */
export function addDrainCommand(noun: Noun, changeNode: ChangeNode): void {
  noun.command<DrainFlags>(
    {
      usage: 'drain <nodes...>',
      description: 'Move the tasks of nodes elsewhere, and wait until they have left',
      options: [
        new Option('--now', 'stop all tasks at once; those with volumes stay down until the node is active again'),
        new Option('--wait', 'keep waiting even if no task has left for ten minutes'),
        new Option('--timeout <duration>', 'stop waiting after this time'),
        new Option('--move-data', "first move the node's volumes to nodes that fit"),
        listOption('--to <nodes>', 'with --move-data: the nodes to choose from (default: all active nodes)'),
        new Option('--plan', 'with --move-data: only show which volume would go where'),
        new Option('-y, --yes', 'with --move-data: do not prompt for confirmation'),
      ],
    },
    async (session, nodes, flags) => {
      const drain = async (
        given: string,
        volumes: NodeVolumes,
        change: (spec: NodeSpec) => NodeSpec,
      ): Promise<void> => {
        await changeNode(session, given, change);
        const { lines, remedies } = drainAdvice(volumes, await memberAdviceFor(session, volumes));
        if (lines.length > 0) await session.report.note(lines.map(oneLine).join('\n'), ...remedies);
      };
      const misplaced = (['to', 'plan'] as const).find((flag) => flags[flag] !== undefined && !flags.moveData);
      if (misplaced !== undefined) throw new UsageError(`--${misplaced}: only with --move-data`);
      if (flags.now === true) {
        if (flags.wait || flags.moveData || flags.timeout !== undefined)
          throw new UsageError('--now: not with --wait, --timeout or --move-data, because it does not wait');
        return forEach(session, nodes, async (given) =>
          drain(given, await volumesOn(session, await resolveNode(session, given)), drainedNode),
        );
      }
      const givesUp = flags.wait !== true && flags.timeout === undefined;
      if (!flags.wait && !flags.moveData && isLeaderStock((await session.control.listNodes({}, session.call)).nodes))
        throw stockLeaderRefusal('start replacements first', 'stop all tasks at once with --now');
      const drainSafely = async (given: string): Promise<void> => {
        const volumes = await volumesToDrain(session, await resolveNode(session, given));
        // With --move-data, the plan has said it.
        if (flags.moveData !== true) await notePreviews(session, volumes.node, volumes.previews);
        await drain(given, volumes, safelyDrainedNode);
        await follow(session, given, givesUp);
        if (flags.moveData !== true) await session.report.result(`node ${given}: drained`);
      };
      if (flags.moveData !== true) return forEach(session, nodes, drainSafely);
      const [given = '', ...others] = nodes;
      if (others.length > 0)
        throw new UsageError('--move-data: drain one node at a time, and name the targets with --to');
      await drainWithData(session, given, flags, () => drainSafely(given));
    },
  );
}

async function follow(session: Session, given: string, givesUp: boolean): Promise<void> {
  const { id: nodeId } = await resolveNode(session, given);
  const label = `node ${given}`;
  const cancel = commandLine(argv`swarmctl node activate ${given}`);
  let isTold = false;
  await asStep(session, { label, done: 'all tasks have left', isMinor: true }, async (show) => {
    const last = await followDrain(session, { nodeId, givesUp }, async (progress) => {
      const { state, hasStalled } = progress;
      if (state.kind === 'drained') return;
      await show(tasksText(state), { problem: reasonsOf(progress).join(', ') });
      if (!hasStalled || isTold) return;
      isTold = true;
      const advice = [{ text: 'to cancel it', command: cancel }, ...shortcuts(given, state)];
      await session.report.note(`${label}: the drain waits`, ...advice);
    });
    const { state } = last;
    if (state.kind === 'drained') return;
    if (state.kind === 'cancelled') throw new SwarmError(Code.ABORTED, `${label}: the drain was cancelled`);
    session.report.explain({
      standing: [`the drain continues; ${cancel} cancels it`],
      next: shortcuts(given, state)[0],
    });
    const text = [tasksText(state), ...reasonsOf(last)].join(', ');
    throw new SwarmError(Code.DEADLINE_EXCEEDED, `${label}: gave up waiting: ${text}`);
  });
}

/** A drain at once is refused if it would take the majority of a replicated group. */
function shortcuts(given: string, state: DrainState): readonly Advice[] {
  if ('waitsForMembers' in state && state.waitsForMembers) return [];
  const command = commandLine(argv`swarmctl node drain ${given} --now`);
  return [{ text: 'to stop the remaining tasks at once', command }];
}

function tasksText(state: Exclude<DrainState, { kind: 'drained' }>): string {
  const tasks = counted(state.tasks, 'task');
  return state.kind === 'stopping' ? `${tasks} stopping` : `${tasks} left, ${state.beingReplaced} being replaced`;
}

function reasonsOf({ state, hasStalled }: DrainProgress): readonly string[] {
  if (!('reasons' in state)) return [];
  return [...state.reasons, ...(hasStalled ? state.delays : [])].slice(0, REASONS_MAX);
}
