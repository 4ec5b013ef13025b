import {
  create,
  InventoryQuerySchema,
  isDown,
  nodeName,
  type InventoryQuery,
  type NodeInventory,
  type PortHolder,
} from '../../../api/index.js';
import { listOf, oneLine } from '../../../base/index.js';
import { overlapsAny, type NodePort } from './port-holders.js';
import { portText, type PortUse } from './port-uses.js';

export type AskNodes = (query: InventoryQuery) => Promise<readonly NodeInventory[] | undefined>;

export interface PortConflict {
  readonly service: string;
  /** Such as `container app-web-1 of Compose project app holds port 80/tcp on node m1`. */
  readonly text: string;
  readonly holders: readonly PortHolder[];
}

export interface PortVerdict {
  readonly conflicts: readonly PortConflict[];
  readonly warnings: readonly Omit<PortConflict, 'holders'>[];
}

/**
 * Asks the nodes that would take the ports, and nobody if there are none.
 * @param leaving ids of containers that will be stopped first.
 */
export async function checkPorts(
  uses: readonly PortUse[],
  ask: AskNodes,
  leaving: ReadonlySet<string> = new Set(),
): Promise<PortVerdict> {
  if (uses.length === 0) return { conflicts: [], warnings: [] };
  const nodeIds = [...new Set(uses.flatMap(({ nodes }) => nodes.map(({ id }) => id)))];
  const answers = await ask(create(InventoryQuerySchema, { ports: uses.flatMap(({ ports }) => ports), nodeIds }));
  if (answers === undefined) {
    const text = 'the leader runs stock Docker, and cannot tell whether new ports are free';
    return { conflicts: [], warnings: uses.map(({ service }) => ({ service, text })) };
  }
  const byNode = new Map(answers.map((answer) => [answer.nodeId, answer]));
  const verdicts = uses.map((use) => judge(use, byNode, leaving));
  return { conflicts: verdicts.flatMap((one) => one.conflicts), warnings: verdicts.flatMap((one) => one.warnings) };
}

/** The refusal for the conflict of a stack's service, with its remedies. */
export function refusalText({ text, holders }: PortConflict): string {
  const isEverywhere = holders.some(({ port }) => isOnAllAddresses(port));
  return `${text}: stop the holder first, or publish another port${isEverywhere ? '' : ', or this one on another address'}`;
}

export function holdersOn(ports: readonly NodePort[], holders: readonly PortHolder[]): readonly PortHolder[] {
  const isWanted = overlapsAny(ports);
  return holders.filter(({ port }) => port !== undefined && isWanted(port));
}

/** A clause for each container or program. */
export function holdingTexts(holders: readonly PortHolder[], node: string): readonly string[] {
  const shown = (port: NodePort): string => portText(port) + (isOnAllAddresses(port) ? '' : ` of ${port.address}`);
  return [...Map.groupBy(holders, holderName)].map(([name, held]) => {
    const ports = [...new Set(held.flatMap(({ port }) => (port === undefined ? [] : shown(port))))];
    return oneLine(`${name} holds ${ports.length === 1 ? 'port' : 'ports'} ${listOf(ports)} on node ${node}`);
  });
}

function judge(
  { service, ports, nodes, isOnEach }: PortUse,
  answers: ReadonlyMap<string, NodeInventory>,
  leaving: ReadonlySet<string>,
): PortVerdict {
  const seen = nodes.map((node) => {
    const { holders = [], unanswered = '' } = answers.get(node.id) ?? {};
    return {
      node,
      unanswered,
      holders: holdersOn(ports, holders).filter(({ containerId }) => !leaving.has(containerId)),
    };
  });
  const silent = seen.flatMap(({ node, unanswered }) => (unanswered === '' ? [] : `${nodeName(node)} (${unanswered})`));
  const doubt = oneLine(`cannot tell whether new ports are free on ${listOf(silent)}`);
  const warnings = silent.length === 0 ? [] : [{ service, text: doubt }];
  const holders = seen.flatMap((one) => one.holders);
  if (holders.length === 0) return { conflicts: [], warnings };
  const text = listOf(seen.flatMap((one) => holdingTexts(one.holders, nodeName(one.node))));
  const hasOtherNode = !isOnEach && seen.some((one) => one.holders.length === 0 && !isDown(one.node));
  if (!hasOtherNode) return { conflicts: [{ service, text, holders }], warnings };
  const risk = `${text}, so a task of ${service} would fail there: stop the holder, or add a constraint for other nodes`;
  return { conflicts: [], warnings: [...warnings, { service, text: risk }] };
}

function holderName({ container, project, program }: PortHolder): string {
  if (container === '') return program || 'a container or program';
  return `container ${container}${project === '' ? '' : ` of Compose project ${project}`}`;
}

function isOnAllAddresses(port: NodePort | undefined): boolean {
  return ['', '0.0.0.0', '::'].includes(port?.address ?? '');
}
