import { NodeRole } from '../../../src/api/index.js';
import { by } from '../../../src/store/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import { digestOf } from '../rules/group-rules.js';

/** Why the managers do not agree yet; empty if they do. */
export function quorumProblems(cluster: SimCluster): readonly string[] {
  const { leader } = cluster;
  const store = leader?.life?.node.store();
  const status = leader?.life?.node.group()?.status();
  if (store === undefined || status === undefined) return ['nobody leads'];
  const problems: string[] = [];
  const nodes = store.view((tx) => tx.find('node', by.all()));
  for (const node of nodes) {
    const desired = node.spec?.desiredRole ?? NodeRole.WORKER;
    const machine = cluster.machineOf(node.id);
    const isMember = status.members.some(({ nodeId }) => nodeId === node.id);
    // The host was killed before it received its certificate, and has joined again as another node.
    if (machine === undefined && !isMember) continue;
    const name = machine?.name ?? node.id;
    const role = desired === NodeRole.MANAGER ? 'swarm-manager' : 'swarm-worker';
    const view = machine?.life?.node.view();
    if (node.role !== desired) problems.push(`${name} has another role than it should`);
    if (isMember !== (desired === NodeRole.MANAGER)) problems.push(`${name} is ${isMember ? 'a' : 'no'} member`);
    if (view !== undefined && view.role !== role) problems.push(`the certificate of ${name} is for ${view.role}`);
    if (view !== undefined && view.hasManager !== isMember) problems.push(`${name} runs a manager: ${view.hasManager}`);
  }
  for (const { nodeId } of status.members) {
    if (!nodes.some(({ id }) => id === nodeId)) problems.push(`member ${nodeId} is no node`);
  }
  return [...problems, ...differences(cluster, digestOf(store), describe(status.members))];
}

/** Differences between the leader and other managers. */
function differences(cluster: SimCluster, digest: string, members: string): readonly string[] {
  const problems: string[] = [];
  let leaders = 0;
  for (const { name, life } of cluster.machines.values()) {
    const [store, status] = [life?.node.store(), life?.node.group()?.status()];
    if (status === undefined || store === undefined) continue;
    if (status.role === 'leader') leaders++;
    if (digestOf(store) !== digest) problems.push(`the store of ${name} is another one`);
    if (describe(status.members) !== members) problems.push(`${name} knows other members`);
  }
  if (leaders !== 1) problems.push(`${leaders} managers lead`);
  return problems;
}

function describe(members: readonly { readonly raftId: bigint; readonly addr: string }[]): string {
  return members.map(({ raftId, addr }) => `${raftId} ${addr}`).join();
}

/** The Raft status of every machine, one per line. */
export function groupStates(cluster: SimCluster): readonly string[] {
  return [...cluster.machines.values()].map(({ name, host, nodeId, life }) => {
    const status = life?.node.group()?.status();
    if (status === undefined) return `${name} ${host} ${nodeId} ${life === undefined ? 'is down' : 'no manager'}`;
    const { memberId, role, term, leaderId, appliedIndex, members } = status;
    const seen = members.map((member) => `${member.raftId}@${member.addr}${member.reachable ? '' : ' (lost)'}`);
    return `${name} ${host} ${nodeId} ${memberId} ${role} term ${term} leader ${leaderId} applied ${appliedIndex} of ${seen.join()}`;
  });
}
