import { NodeStatus_State, runsArchitecture, type Node } from '../../../api/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import type { Connection, Report } from '../../connection.js';

/** A node has another architecture than the image. It is `emulated` if the user named it, and otherwise `skipped`. */
export interface MismatchEvent {
  readonly kind: 'emulated' | 'skipped';
  readonly node: Node;
  readonly architectures: readonly string[];
}

/**
 * The nodes to offer an image to. An engine would replace a working tag by an image that it cannot run, so nodes of
 * other architectures are skipped. One that the user names gets it anyway, because it may emulate.
 * @returns no ids and none skipped for all nodes that can receive images.
 */
export async function receiversOf(
  connection: Connection,
  named: readonly Node[],
  architectures: readonly string[],
  report: Report<MismatchEvent>,
): Promise<{ readonly nodeIds: readonly string[]; readonly skipped: readonly string[] }> {
  const isForeign = (node: Node): boolean => !architectures.some((one) => runsArchitecture(architectureOf(node), one));
  for (const node of named.filter(isForeign)) await report({ kind: 'emulated', node, architectures });
  if (named.length > 0) return { nodeIds: idsOf(named), skipped: [] };
  const { nodes } = await connection.control.listNodes({}, connection.call);
  const foreign = nodes.filter(isForeign);
  if (foreign.length === 0) return { nodeIds: [], skipped: [] };
  for (const node of foreign) await report({ kind: 'skipped', node, architectures });
  const takers = nodes.filter(
    (node) => node.status?.state === NodeStatus_State.READY && hasAbility(node, CONTAINERS_ABILITY),
  );
  return { nodeIds: idsOf(takers.filter((node) => !isForeign(node))), skipped: idsOf(foreign) };
}

export function architectureOf({ description }: Node): string {
  return description?.platform?.architecture ?? '';
}

function idsOf(nodes: readonly Node[]): readonly string[] {
  return nodes.map(({ id }) => id);
}
