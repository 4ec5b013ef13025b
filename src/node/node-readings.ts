import type { AgentFigures } from '../agent/index.js';
import { TaskState } from '../api/index.js';
import { gauge, type Reading } from '../manager/metrics/index.js';
import type { NodeView } from './swarm-node.js';

/** Metrics of a node; only one if it is not running. The first two have SwarmKit's names. */
export function nodeReadings(view: NodeView, agent: AgentFigures | undefined): readonly Reading[] {
  const { clusterId, nodeId, role } = view;
  const isManager = agent !== undefined && role === 'swarm-manager';
  const manager = gauge('swarm_node_manager', 'Whether this node is a manager or not', isManager ? 1 : 0);
  if (agent === undefined) return [manager];
  const labels = { swarm_id: clusterId, node_id: nodeId };
  return [gauge('swarm_node_info', 'Information related to the swarm', 1, labels), manager, ...agentReadings(agent)];
}

function agentReadings(figures: AgentFigures): readonly Reading[] {
  const { isRegistered, reportsWaiting, networkProblems, removedImages = 0, states } = figures;
  const counts = new Map<string, number>();
  for (const state of Object.values(TaskState)) if (typeof state === 'string') counts.set(state.toLowerCase(), 0);
  for (const state of states) {
    const name = (TaskState[state] ?? `${state}`).toLowerCase();
    counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  return [
    gauge('swarm_agent_session', 'Whether the agent has a session with a manager', isRegistered ? 1 : 0),
    gauge('swarm_agent_reports_waiting', 'Reports on tasks that wait to be sent', reportsWaiting),
    gauge('swarm_agent_network_problems', 'Things that this node cannot set up for its networks', networkProblems),
    {
      ...gauge('swarm_agent_images_removed_total', 'Unneeded images that this node has removed', removedImages),
      type: 'counter',
    },
    ...[...counts].map(([state, count]) =>
      gauge('swarm_agent_tasks', 'Tasks on this node by their state', count, { state }),
    ),
  ];
}
