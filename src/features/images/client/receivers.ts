import { NodeStatus_State, nodeName, runsArchitecture, type Node } from '../../../api/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { oneLine } from '../../../cli/swarmctl/render/text.js';
import { resolveNode } from '../../../cli/swarmctl/resolve.js';
import type { Session } from '../../../cli/swarmctl/session.js';

/**
 * The nodes to offer an image to. An engine would replace a working tag by an image that it cannot run, so nodes of
 * other architectures are skipped. One that the user names gets it anyway, because it may emulate.
 * @returns no ids and none skipped for all nodes that can receive images.
 */
export async function receiversOf(
  session: Session,
  named: readonly string[],
  architectures: readonly string[],
  say: Session['print'],
): Promise<{ readonly nodeIds: readonly string[]; readonly skipped: readonly string[] }> {
  const isForeign = (node: Node): boolean => !architectures.some((one) => runsArchitecture(architectureOf(node), one));
  const mismatch = (node: Node): string =>
    `it is ${architectureOf(node)}, and the image is for ${architectures.join(' and ')}`;
  if (named.length > 0) {
    const nodes = await Promise.all(named.map((given) => resolveNode(session, given)));
    for (const node of nodes.filter(isForeign)) {
      await session.note(oneLine(`warning: ${nodeName(node)} runs the image only with emulation: ${mismatch(node)}`));
    }
    return { nodeIds: idsOf(nodes), skipped: [] };
  }
  const { nodes } = await session.control.listNodes({}, session.call);
  const foreign = nodes.filter(isForeign);
  if (foreign.length === 0) return { nodeIds: [], skipped: [] };
  for (const node of foreign) {
    await say(oneLine(`${nodeName(node)}: skipped: ${mismatch(node)}; if it emulates that, name it with --node`));
  }
  const takers = nodes.filter(
    (node) => node.status?.state === NodeStatus_State.READY && hasAbility(node, CONTAINERS_ABILITY),
  );
  return { nodeIds: idsOf(takers.filter((node) => !isForeign(node))), skipped: idsOf(foreign) };
}

function architectureOf({ description }: Node): string {
  return description?.platform?.architecture ?? '';
}

function idsOf(nodes: readonly Node[]): readonly string[] {
  return nodes.map(({ id }) => id);
}
