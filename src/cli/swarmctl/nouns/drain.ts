import { Option } from 'commander';

import type { NodeSpec } from '../../../api/index.js';
import { argv, Code, commandLine, counted, oneLine, SwarmError } from '../../../base/index.js';
import { drainAdvice } from '../../../features/data/client/node-advice.js';
import { memberAdviceFor, volumesOn, type NodeVolumes } from '../../../features/data/client/node-volumes.js';
import { volumesToDrain } from '../../../features/previews/client/drained-previews.js';
import { followDrain, type DrainState } from '../../../features/rebalance/client/drain.js';
import { drainedNode, safelyDrainedNode } from '../../../features/rebalance/model/index.js';
import { asStep } from '../as-step.js';
import { forEach } from '../each.js';
import { listOption, type Noun } from '../program.js';
import { resolveNode } from '../../../features/resolve.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { drainWithData, notePreviews, type MoveDataFlags } from './drain-data.js';

/** Maximum number of reasons that one line shows for waiting tasks. */
const REASONS_MAX = 3;

interface DrainFlags extends MoveDataFlags {
  readonly wait?: boolean;
  readonly moveData?: boolean;
}

/** Changes the spec of a node, and prints the node as the user typed it. */
export type ChangeNode = (session: Session, given: string, change: (spec: NodeSpec) => NodeSpec) => Promise<void>;

/**
 * Adds `node drain`. Without `--wait` it stops the tasks at once, as SwarmKit does; with `--wait` it first starts
 * replacements.
 */
export function addDrainCommand(noun: Noun, changeNode: ChangeNode): void {
  noun.command<DrainFlags>(
    {
      usage: 'drain <nodes...>',
      description: 'Move the tasks of nodes elsewhere; without --wait, all of them stop at once',
      options: [
        new Option('--wait', 'avoid downtime: start replacements elsewhere first, and wait until the node is drained'),
        new Option('--timeout <duration>', 'with --wait or --move-data: stop waiting after this time'),
        new Option('--move-data', "first move the node's volumes to nodes that fit; implies --wait"),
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
      const misplaced = (['to', 'plan', 'yes'] as const).find((flag) => flags[flag] !== undefined && !flags.moveData);
      if (misplaced !== undefined) throw new UsageError(`--${misplaced}: only with --move-data`);
      if (flags.wait !== true && flags.moveData !== true) {
        if (flags.timeout !== undefined) throw new UsageError('--timeout: only with --wait');
        await forEach(session, nodes, async (given) =>
          drain(given, await volumesOn(session, await resolveNode(session, given)), drainedNode),
        );
        if (!session.terminal.isInputTyped) return;
        return session.report.note(
          'note: all tasks there stop at once; with --wait, a drain starts their replacements first',
        );
      }
      const drainSafely = async (given: string): Promise<void> => {
        const volumes = await volumesToDrain(session, await resolveNode(session, given));
        // With --move-data, the plan has said it.
        if (flags.moveData !== true) await notePreviews(session, volumes.node, volumes.previews);
        await drain(given, volumes, safelyDrainedNode);
        await follow(session, given);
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

async function follow(session: Session, given: string): Promise<void> {
  const { id } = await resolveNode(session, given);
  const label = `node ${given}`;
  await asStep(session, { label, done: 'all tasks have left', isMinor: true }, async (show) => {
    const last = await followDrain(session, id, async (state) => {
      if (state.kind !== 'drained') await show(tasksText(state), { problem: reasonsOf(state).join(', ') });
    });
    if (last.kind === 'drained') return;
    if (last.kind === 'cancelled') throw new SwarmError(Code.ABORTED, `${label}: the drain was cancelled`);
    session.report.explain({
      standing: [`the drain continues; ${commandLine(argv`swarmctl node activate ${given}`)} cancels it`],
      next: { text: 'to stop the remaining tasks at once', command: commandLine(argv`swarmctl node drain ${given}`) },
    });
    const state = [tasksText(last), ...reasonsOf(last)].join(', ');
    throw new SwarmError(Code.DEADLINE_EXCEEDED, `${label}: gave up waiting: ${state}`);
  });
}

function tasksText(state: Exclude<DrainState, { kind: 'drained' }>): string {
  const tasks = counted(state.tasks, 'task');
  return state.kind === 'stopping' ? `${tasks} stopping` : `${tasks} left, ${state.beingReplaced} being replaced`;
}

function reasonsOf(state: DrainState): readonly string[] {
  return 'reasons' in state ? state.reasons.slice(0, REASONS_MAX) : [];
}
