import { addressUsageIn, addressUsageQuestion, type ExplainTaskResponse, type Network } from '../api/index.js';
import { Code, errorText, formatSubnet, isSwarmError } from '../base/index.js';
import { isStock } from '../specs/node-programs.js';
import { oneTaskFacts, serviceFacts } from './facts.js';
import { CALL_TIMEOUT_MS, callOf, type Manager } from './manager.js';
import type { Explanation, NetworksDetail, ServiceDetail, TaskDetail } from './model/details.js';
import { withSocket } from './model/text.js';

/** Maximum number of nodes listed for a waiting task. */
const NODES_MAX = 200;

export async function serviceDetail(
  { control }: Manager,
  id: string,
  signal: AbortSignal,
  nowMs: number,
): Promise<ServiceDetail> {
  const { service } = await control.getService({ serviceId: id }, { signal, timeoutMs: CALL_TIMEOUT_MS });
  return { facts: service === undefined ? [] : serviceFacts(service, nowMs) };
}

/** The manager's data on a task, and why the task is in its state. */
export async function taskDetail(
  manager: Manager,
  id: string,
  signal: AbortSignal,
  socket?: string,
): Promise<TaskDetail> {
  const call = { signal, timeoutMs: CALL_TIMEOUT_MS };
  const [{ task }, told] = await Promise.all([
    manager.control.getTask({ taskId: id }, call),
    manager.explain.explainTask({ taskId: id }, call).then(
      (answer) => ({ explanation: explanationOf(answer) }),
      (error: unknown) => ({ unexplained: whyUnexplained(error) }),
    ),
  ]);
  if (task === undefined) return { ...told, facts: [] };
  const isReachable = 'explanation' in told && task.nodeId !== '' && (await isOurs(manager, task.nodeId, signal));
  return { ...told, facts: oneTaskFacts(task, isReachable ? withSocket('swarmctl', socket) : undefined) };
}

/** False for a node that has been removed. */
async function isOurs({ control }: Manager, nodeId: string, signal: AbortSignal): Promise<boolean> {
  const { nodes } = await control.listNodes({ filters: { idPrefixes: [nodeId] } }, callOf({ signal }));
  return nodes.some((node) => node.id === nodeId && !isStock(node));
}

function explanationOf({ summary, reasons, nodes }: ExplainTaskResponse): Explanation {
  return {
    summary,
    reasons: reasons.slice(1).map(({ text }) => text),
    nodes: nodes.slice(0, NODES_MAX).map(({ hostname, nodeId, fits, filter, reason }) => ({
      name: hostname || nodeId,
      fits,
      reason: fits ? '' : `${filter}: ${reason}`,
    })),
  };
}

function whyUnexplained(error: unknown): string {
  if (isSwarmError(error, Code.UNIMPLEMENTED)) {
    return 'the leader is a stock engine: only swarmd can explain why a task waits, node by node';
  }
  return `there is no explanation: ${errorText(error)}`;
}

/** The number of free addresses in each network. */
export async function networksDetail({ control }: Manager, signal: AbortSignal): Promise<NetworksDetail> {
  const appdata = addressUsageQuestion();
  const { networks } = await control.listNetworks({ appdata }, { signal, timeoutMs: CALL_TIMEOUT_MS });
  const uses = networks.map((network) => ({ id: network.id, subnets: subnetsOf(network) }));
  if (uses.some(({ subnets }) => subnets.length > 0)) return { networks: uses };
  return { networks: [], missing: 'this manager does not report how many addresses are in use' };
}

function subnetsOf({ extra }: Network): NetworksDetail['networks'][number]['subnets'] {
  return (addressUsageIn(extra) ?? []).map(({ subnet, inUse, available }) => ({
    subnet: formatSubnet(subnet),
    inUse: String(inUse),
    free: String(available),
  }));
}
