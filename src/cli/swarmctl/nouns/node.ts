import { equals } from '@bufbuild/protobuf';
import { Option } from 'commander';

import {
  create,
  NodeRole,
  NodeSchema,
  NodeSpec_Availability,
  NodeSpec_Membership,
  NodeSpecSchema,
  NodeStatus_State,
  onLatest,
  shownNodeName,
  type NodeSpec,
} from '../../../api/index.js';
import { Code, compareTexts, isSwarmError, pollUntil, SwarmError } from '../../../base/index.js';
import { listCopies } from '../../../features/data/client/copies.js';
import { refusedRemovalAdvice, removalAdvice, type NodeAdvice } from '../../../features/data/client/node-advice.js';
import { memberAdviceFor, volumesOn } from '../../../features/data/client/node-volumes.js';
import { activatedNode } from '../../../features/rebalance/model/index.js';
import { forEach } from '../each.js';
import { loseOption, nameLosses, type ConsentFlags } from '../losses.js';
import { managerStatusText, nodePage } from '../pages/node.js';
import { tasksTable } from '../pages/tasks.js';
import { labelOptions, type Noun, type Program, type World } from '../program.js';
import { renderPage } from '../render/page.js';
import type { Column } from '../render/table.js';
import { resolveNode } from '../../../features/resolve.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { changeLabels, withLabels, type LabelFlags } from '../values/pairs.js';
import { addDrainCommand } from './drain.js';
import { addMachineCommands } from './node-machines.js';
import { addNodePrune } from './prune.js';
import { addNodeTop } from './top.js';

const COLUMNS: readonly Column[] = [
  { title: 'ID', weight: 5, widthMin: 12 },
  { title: 'Name', weight: 8, widthMin: 8 },
  { title: 'Membership', weight: 1 },
  { title: 'Status', weight: 7 },
  { title: 'Availability', weight: 6 },
  { title: 'Manager Status', weight: 4, widthMin: 11 },
];

const PROMOTION = { periodMs: 200, timeoutMs: 60_000 };
const DEMOTION = { periodMs: 200, timeoutMs: 15_000 };

/** Commands that set one property. */
const SETTERS: readonly (readonly [command: string, description: string, change: (spec: NodeSpec) => NodeSpec])[] = [
  ['activate', 'Make nodes available for tasks; cancels a drain in progress', activatedNode],
  [
    'pause',
    'Stop scheduling new tasks on nodes; running tasks stay',
    setting({ availability: NodeSpec_Availability.PAUSE }),
  ],
];

function setting(change: Partial<NodeSpec>): (spec: NodeSpec) => NodeSpec {
  return (spec) => ({ ...spec, ...change });
}

export function addNodeCommands(program: Program, world: World): void {
  const noun = program.noun('node', 'Nodes');
  addReaders(noun);
  addMachineCommands(noun, world);
  for (const [command, description, change] of SETTERS) {
    noun.command({ usage: `${command} <nodes...>`, description }, (session, nodes) =>
      forEach(session, nodes, (given) => changeNode(session, given, change)),
    );
  }
  noun.command({ usage: 'promote <nodes...>', description: 'Promote nodes to managers' }, (session, nodes) =>
    forEach(session, nodes, (given) => promote(session, given)),
  );
  noun.command({ usage: 'demote <nodes...>', description: 'Demote managers to workers' }, demote);
  addDrainCommand(noun, changeNode);
  addNodeTop(noun);
  addNodePrune(noun);
  noun.command<LabelFlags>(
    {
      usage: 'update <node>',
      description: 'Change the labels of a node',
      options: labelOptions(),
    },
    async (session, [given = ''], flags) => {
      if (flags.label === undefined && flags.labelAdd === undefined && flags.labelRm === undefined) {
        throw new UsageError('node update: nothing to change; use --label, --label-add or --label-rm');
      }
      changeLabels({}, flags);
      await changeNode(session, given, (spec) => withLabels(spec, flags));
    },
  );
  noun.command<RemoveFlags>(
    {
      usage: 'remove <nodes...>',
      aliases: ['rm'],
      description: 'Remove nodes from the cluster',
      options: [new Option('-f, --force', 'remove even if the node is up'), loseOption()],
    },
    (session, nodes, flags) => forEach(session, nodes, (given) => remove(session, given, flags)),
  );
}

/** Waits until the node is in the quorum, because users demote or stop another manager next. */
async function promote(session: Session, given: string): Promise<void> {
  const { clock, signal } = session;
  await changeNode(session, given, setting({ desiredRole: NodeRole.MANAGER }));
  const poll = async () => (await resolveNode(session, given)).managerStatus;
  if (await pollUntil(poll, { ...PROMOTION, clock, signal })) return;
  throw new SwarmError(
    Code.DEADLINE_EXCEEDED,
    `node ${given} has not joined the managers yet, and joins when it can: swarmctl cluster doctor says what it lacks`,
  );
}

/** Waits until the nodes have left the quorum, because users remove or stop them next. */
async function demote(session: Session, names: readonly string[]): Promise<void> {
  const accepted: string[] = [];
  try {
    await forEach(session, names, async (given) => {
      await changeNode(session, given, setting({ desiredRole: NodeRole.WORKER }));
      accepted.push(given);
    });
  } finally {
    if (accepted.length > 0) await waitForDemotion(session, accepted);
  }
}

async function waitForDemotion(session: Session, names: readonly string[]): Promise<void> {
  const { clock, signal } = session;
  const poll = async () => {
    const nodes = await Promise.all(names.map((given) => resolveNode(session, given)));
    return nodes.every(({ managerStatus }) => managerStatus === undefined) || undefined;
  };
  // A manager that demotes itself stops answering.
  if (await pollUntil(poll, { ...DEMOTION, clock, signal }).catch(() => false)) return;
  await session.report.note(
    'the demotion may not be complete: do not stop a node while swarmctl node ls shows its manager status',
  );
  signal.throwIfAborted();
}

interface RemoveFlags extends ConsentFlags {
  readonly force?: boolean;
}

async function remove(session: Session, given: string, flags: RemoveFlags): Promise<void> {
  const force = flags.force === true;
  const volumes = await volumesOn(session, await resolveNode(session, given));
  const { node } = volumes;
  const willBeRefused = node.managerStatus !== undefined || (!force && node.status?.state === NodeStatus_State.READY);
  const found = willBeRefused ? undefined : await listCopies(session, { leavingNodeId: node.id });
  const { losses = [] } = found ?? {};
  // Once a loss is named, the way to avoid it would come too late.
  const shown = losses.map((loss) =>
    flags.lose?.includes(loss.id) ? { ...loss, remedy: '', remedyCommand: '' } : loss,
  );
  await session.report.warnOfLosses(shown);
  const lose = await nameLosses(session, losses, flags);
  try {
    await session.control.removeNode({ nodeId: node.id, force, lose }, session.call);
  } catch (error) {
    if (isSwarmError(error, Code.FAILED_PRECONDITION))
      await advise(session, refusedRemovalAdvice(volumes, await memberAdviceFor(session, volumes)));
    throw error;
  }
  await session.print(given);
  await advise(session, removalAdvice(volumes, await memberAdviceFor(session, volumes)));
}

async function advise(session: Session, { lines, remedies }: NodeAdvice): Promise<void> {
  await session.report.notes(lines);
  if (remedies.length > 0) await session.report.result('', { next: remedies });
}

function addReaders(noun: Noun): void {
  noun.command<{ readonly quiet?: boolean }>(
    {
      usage: 'ls',
      aliases: ['list'],
      description: 'List nodes',
      options: [new Option('-q, --quiet', 'show ids only')],
    },
    (session, _args, flags) => list(session, flags.quiet === true),
  );
  noun.command<{ readonly all?: boolean }>(
    {
      usage: 'inspect <node>',
      description: 'Show a node and its tasks',
      options: [new Option('-a, --all', 'show all tasks (default: only those meant to run)')],
    },
    async (session, [given = ''], flags) => {
      const node = await resolveNode(session, given);
      await session.printObject(NodeSchema, node, async () => {
        const { tasks } = await session.control.listTasks({ filters: { nodeIds: [node.id] } }, session.call);
        const table = await tasksTable(session, tasks, flags.all === true);
        return renderPage(nodePage(node, session.clock.nowMs())) + (table === '' ? '' : `\n${table}`);
      });
    },
  );
}

async function list(session: Session, quiet: boolean): Promise<void> {
  const { nodes } = await session.control.listNodes({}, session.call);
  const objects = nodes.toSorted(
    (a, b) => compareTexts(shownNodeName(a), shownNodeName(b)) || compareTexts(a.id, b.id),
  );
  const rows = async (): Promise<readonly (readonly string[])[]> =>
    objects.map((node) => [
      node.id,
      shownNodeName(node),
      NodeSpec_Membership[node.spec?.membership ?? 0] ?? '',
      NodeStatus_State[node.status?.state ?? 0] ?? '',
      NodeSpec_Availability[node.spec?.availability ?? 0] ?? '',
      managerStatusText(node),
    ]);
  await session.printList({ schema: NodeSchema, objects, columns: COLUMNS, rows }, quiet);
}

async function changeNode(session: Session, given: string, change: (spec: NodeSpec) => NodeSpec): Promise<void> {
  const isChanged = await onLatest(
    () => resolveNode(session, given),
    async ({ id: nodeId, meta, spec: present = create(NodeSpecSchema) }) => {
      const spec = change(present);
      if (equals(NodeSpecSchema, present, spec)) return false;
      await session.control.updateNode({ nodeId, nodeVersion: meta?.version, spec }, session.call);
      return true;
    },
  );
  if (isChanged) await session.print(given);
  else await session.report.note(`node ${given}: nothing to change`);
}
