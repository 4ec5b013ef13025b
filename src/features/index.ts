import { ABILITY_LABEL_PREFIX, ATTACHMENT_LABEL_PREFIX, NAME_SERVERS_LABEL } from '../api/index.js';
import { alerts } from './alerts/feature.js';
import { automation } from './automation/feature.js';
import { backups } from './backups/feature.js';
import { compose } from './compose/feature.js';
import { data } from './data/feature.js';
import { deployments } from './deployments/feature.js';
import { devices } from './devices/feature.js';
import { disks } from './disks/feature.js';
import { encryption } from './encryption/feature.js';
import { explain } from './explain/feature.js';
import type { Feature, Label, LeaderService } from './feature.js';
import { findings } from './findings/feature.js';
import { folders } from './folders/feature.js';
import { groups } from './groups/feature.js';
import { hooks } from './hooks/feature.js';
import { images } from './images/feature.js';
import { logins } from './logins/feature.js';
import { machines } from './machines/feature.js';
import { paths } from './paths/feature.js';
import { ports } from './ports/feature.js';
import { proxy } from './proxy/feature.js';
import { rebalance } from './rebalance/feature.js';
import { startOrder } from './start-order/feature.js';
import { tunnels } from './tunnels/feature.js';
import { usage } from './usage/feature.js';
import { users } from './users/feature.js';

export type { Label, LeaderService };

/** Our additions to SwarmKit that have something to declare. Messages name their labels in this order. */
export const FEATURES: readonly Feature[] = [
  startOrder,
  automation,
  explain,
  rebalance,
  alerts,
  data,
  backups,
  ports,
  devices,
  disks,
  encryption,
  deployments,
  compose,
  findings,
  folders,
  groups,
  hooks,
  images,
  logins,
  machines,
  paths,
  proxy,
  tunnels,
  usage,
  users,
];

/** Every label of ours. Nodes write the last three, which belong to no feature. */
export const LABELS: ReadonlyMap<string, Label> = new Map<string, Label>([
  ...FEATURES.flatMap(({ labels = {} }) => Object.entries(labels)),
  [ABILITY_LABEL_PREFIX, { deploy: 'admin' }],
  [ATTACHMENT_LABEL_PREFIX, { deploy: 'admin' }],
  [NAME_SERVERS_LABEL, { deploy: 'admin' }],
]);

export function featureServices(): readonly LeaderService[] {
  return FEATURES.flatMap(({ services }) => services?.() ?? []);
}
