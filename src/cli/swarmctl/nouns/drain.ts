import { Option } from 'commander';

import {
  NodeSpec_Availability,
  isDown,
  isRunnable,
  taskState,
  TaskState,
  type NodeSpec,
  type Task,
} from '../../../api/index.js';
import { Code, counted, sleep, SwarmError } from '../../../base/index.js';
import {
  DRAIN_LABEL,
  drainedNode,
  movedFrom,
  safelyDrainedNode,
  whyTasksWait,
} from '../../../features/rebalance/model/index.js';
import { forEach } from '../each.js';
import type { Noun } from '../program.js';
import { resolveNode } from '../resolve.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { parseMilliseconds } from '../values/duration.js';
import { tellOfDrain, volumesOn } from './node-volumes.js';

/** Poll interval while a drain is in progress. */
const LOOK_PERIOD_MS = 500;

/** Maximum number of reasons that one line shows for waiting tasks. */
const REASONS_MAX = 3;

interface DrainFlags {
  readonly wait?: boolean;
  readonly timeout?: string;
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
      description: 'Move the tasks of nodes elsewhere',
      options: [
        new Option('--wait', 'start replacements elsewhere first, and wait until the node is drained'),
        new Option('--timeout <duration>', 'with --wait: stop waiting after this time'),
      ],
    },
    async (session, nodes, flags) => {
      const drain = async (given: string, change: (spec: NodeSpec) => NodeSpec): Promise<void> => {
        const volumes = await volumesOn(session, await resolveNode(session, given));
        await changeNode(session, given, change);
        await tellOfDrain(session, volumes);
      };
      if (flags.wait !== true) {
        if (flags.timeout !== undefined) throw new UsageError('--timeout: only with --wait');
        await forEach(session, nodes, (given) => drain(given, drainedNode));
        return;
      }
      const timeoutMs = flags.timeout === undefined ? undefined : parseMilliseconds('--timeout', flags.timeout);
      await forEach(session, nodes, async (given) => {
        await drain(given, safelyDrainedNode);
        await follow(session, given, timeoutMs);
      });
    },
  );
}

async function follow(session: Session, given: string, timeoutMs: number | undefined): Promise<void> {
  const startMs = session.clock.monotonicMs();
  let shown = '';
  for (;;) {
    const state = await look(session, given);
    if (state.text !== shown) await session.note(`node ${given}: ${state.text}`);
    shown = state.text;
    if (state.isDrained) return;
    if (!state.isWanted) throw new SwarmError(Code.ABORTED, `node ${given}: the drain was taken back`);
    if (timeoutMs !== undefined && session.clock.monotonicMs() - startMs >= timeoutMs) {
      const remedy = `it goes on; swarmctl node activate ${given} takes it back, swarmctl node drain ${given} ends it at once`;
      throw new SwarmError(Code.DEADLINE_EXCEEDED, `node ${given}: gave up waiting: ${state.text}; ${remedy}`);
    }
    await sleep(session.clock, LOOK_PERIOD_MS, session.signal);
  }
}

interface DrainState {
  readonly isDrained: boolean;
  readonly isWanted: boolean;
  readonly text: string;
}

async function look(session: Session, given: string): Promise<DrainState> {
  const node = await resolveNode(session, given);
  const isWanted = node.spec?.annotations?.labels[DRAIN_LABEL] !== undefined;
  const { tasks } = await session.control.listTasks({ filters: { nodeIds: [node.id] } }, session.call);
  const live = tasks.filter((task) => taskState(task) <= TaskState.RUNNING);
  if (node.spec?.availability === NodeSpec_Availability.DRAIN) {
    // A node that is down cannot report that its tasks have stopped.
    const isDrained = live.length === 0 || isDown(node);
    return { isDrained, isWanted: true, text: isDrained ? 'drained' : `${counted(live.length, 'task')} stopping` };
  }
  const staying = live.filter(isRunnable);
  const serviceIds = [...new Set(staying.map(({ serviceId }) => serviceId))].filter((id) => id !== '');
  const [replacements, waiting] = await Promise.all([
    newestReplacements(session, staying, serviceIds),
    waitingServices(session, serviceIds),
  ]);
  const inProgress = replacements.filter(
    (task) => task.desiredState <= TaskState.RUNNING && taskState(task) <= TaskState.RUNNING,
  );
  const reasons = new Set(replacements.map(({ status }) => status?.err ?? '').filter((err) => err !== ''));
  const parts = [
    `${counted(staying.length, 'task')} left`,
    `${inProgress.length} being replaced`,
    ...[...waiting, ...reasons].slice(0, REASONS_MAX),
  ];
  return { isDrained: false, isWanted, text: parts.join(', ') };
}

/** Why the drain moves no task of some replicated services at present. */
async function waitingServices({ control, call }: Session, idPrefixes: string[]): Promise<readonly string[]> {
  if (idPrefixes.length === 0) return [];
  const { services } = await control.listServices({ filters: { idPrefixes } }, call);
  return services.flatMap((service) => {
    const reason = service.spec?.mode.case === 'replicated' ? whyTasksWait(service) : undefined;
    return reason === undefined ? [] : `${service.spec?.annotations?.name} stays because ${reason}`;
  });
}

/** The newest replacement of each task that has any. It may have failed. */
async function newestReplacements(
  { control, call }: Session,
  staying: readonly Task[],
  serviceIds: string[],
): Promise<readonly Task[]> {
  if (serviceIds.length === 0) return [];
  const { tasks } = await control.listTasks({ filters: { serviceIds } }, call);
  const newest = new Map<string, Task>();
  // Times would mislead after a change of the managers' clocks.
  const versionOf = ({ meta }: Task): number => Number(meta?.version?.index ?? 0n);
  for (const task of tasks.toSorted((left, right) => versionOf(left) - versionOf(right))) {
    newest.set(movedFrom(task) ?? '', task);
  }
  return staying.flatMap(({ id }) => newest.get(id) ?? []);
}
