import { Control } from '../../../api/index.js';
import type { SecurityConfig } from '../../../ca/index.js';
import type { Reading } from '../../../manager/metrics/index.js';
import { createClient, LocalChannel, type BoundService } from '../../../rpc/index.js';
import { Alerts, type AlertsDeps } from './alerts.js';

type Deps = Omit<AlertsDeps, 'nodeId' | 'clusterId' | 'identity' | 'control'> & { readonly security: SecurityConfig };

/** The alerts of a manager. They write through its local services, which also reach a stock leader. */
export function managerAlerts(deps: Deps, local: () => readonly BoundService[]): Alerts {
  const { security, clock } = deps;
  const { nodeId, clusterId } = security.peer;
  const control = () => createClient(Control, new LocalChannel(local(), () => security.peer, { clock }));
  return new Alerts({ ...deps, nodeId, clusterId, identity: security, control });
}

export function alertReadings({ tries }: Alerts): readonly Reading[] {
  return (['delivered', 'failed'] as const).map((result) => ({
    name: 'swarm_alert_tries_total',
    help: 'Requests of this manager to receivers of alerts.',
    type: 'counter',
    labels: { result },
    value: tries[result],
  }));
}
