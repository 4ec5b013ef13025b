import { gauge, type Reading } from '../../../manager/metrics/index.js';
import type { Store } from '../../../store/index.js';
import type { NodeReport } from './usage-server.js';

const NANO = 1e9;

/** Turns the nodes' latest usage reports, given by node id, into gauges for each node and each service. */
export function usageReadings(reports: ReadonlyMap<string, NodeReport | undefined>, store: Store): readonly Reading[] {
  const readings: Reading[] = [];
  const services = new Map<string, { cpus: number; memoryBytes: number }>();
  store.view((tx) => {
    for (const [nodeId, report] of reports) {
      const machine = report?.usage.machine;
      if (machine !== undefined) {
        const node = tx.get('node', nodeId);
        const labels = { node_id: nodeId, node: node?.description?.hostname ?? '' };
        readings.push(
          gauge('swarm_node_cpus_used', 'CPUs in use on a node.', Number(machine.nanoCpus) / NANO, labels),
          gauge('swarm_node_memory_used_bytes', 'Memory in use on a node.', Number(machine.memoryBytes), labels),
          gauge(
            'swarm_node_disk_used_bytes',
            'Space in use where a node keeps tasks.',
            Number(machine.diskBytes),
            labels,
          ),
        );
      }
      for (const { taskId, nanoCpus, memoryBytes } of report?.usage.tasks ?? []) {
        const serviceId = tx.get('task', taskId)?.serviceId ?? '';
        const name = tx.get('service', serviceId)?.spec?.annotations?.name;
        if (name === undefined) continue;
        const sum = services.get(name) ?? { cpus: 0, memoryBytes: 0 };
        services.set(name, {
          cpus: sum.cpus + Number(nanoCpus) / NANO,
          memoryBytes: sum.memoryBytes + Number(memoryBytes),
        });
      }
    }
  });
  for (const [service, { cpus, memoryBytes }] of services) {
    readings.push(
      gauge('swarm_service_cpus_used', 'CPUs that the tasks of a service use.', cpus, { service }),
      gauge('swarm_service_memory_used_bytes', 'Memory that the tasks of a service use.', memoryBytes, { service }),
    );
  }
  return readings;
}
