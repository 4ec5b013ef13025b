import type { Cluster, Node } from '../../../api/index.js';
import { pollUntil } from '../../../base/index.js';
import { readCluster, type Connection, type Report } from '../../connection.js';

const POLL_PERIOD_MS = 500;

/** Waits until the root certificate is replaced. At each check, it reports the nodes that are still missing. */
export async function awaitRotation(connection: Connection, report: Report<readonly Node[]>): Promise<void> {
  const poll = async (): Promise<true | undefined> => {
    const cluster = await readCluster(connection);
    if (cluster.rootCa?.rootRotation === undefined) return true;
    await report(await unrotatedNodes(connection, cluster));
    return undefined;
  };
  await pollUntil(poll, { clock: connection.clock, signal: connection.signal, periodMs: POLL_PERIOD_MS });
}

/** Nodes whose certificate is not from the new root yet. */
export async function unrotatedNodes({ control, call }: Connection, cluster: Cluster): Promise<readonly Node[]> {
  const next = cluster.rootCa?.rootRotation?.caCert;
  if (next === undefined) return [];
  // Import on demand: parsing certificates needs a library that no other command uses.
  const { hasIssuer, rootIssuer } = await import('../../../ca/index.js');
  const issuer = rootIssuer(next);
  const { nodes } = await control.listNodes({}, call);
  return nodes.filter((node) => !hasIssuer(node, issuer));
}
