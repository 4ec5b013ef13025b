import { ABILITY_LABEL_PREFIX, ATTACHMENT_LABEL_PREFIX } from '../../../api/index.js';
import { LOSE_LABEL } from '../../../specs/losses.js';
import { alerts } from '../../alerts/feature.js';
import { automation } from '../../automation/feature.js';
import { backups } from '../../backups/feature.js';
import { coordination } from '../../coordination/feature.js';
import { data } from '../../data/feature.js';
import { devices } from '../../devices/feature.js';
import { disks } from '../../disks/feature.js';
import { encryption } from '../../encryption/feature.js';
import type { Feature, Label } from '../../feature.js';
import { folders } from '../../folders/feature.js';
import { groups } from '../../groups/feature.js';
import { hooks } from '../../hooks/feature.js';
import { images } from '../../images/feature.js';
import { inventory } from '../../inventory/feature.js';
import { jobs } from '../../jobs/feature.js';
import { logins } from '../../logins/feature.js';
import { logs } from '../../logs/feature.js';
import { machines } from '../../machines/feature.js';
import { operator } from '../../operator/feature.js';
import { ports } from '../../ports/feature.js';
import { proxy } from '../../proxy/feature.js';
import { rebalance } from '../../rebalance/feature.js';
import { secretVersions } from '../../secret-versions/feature.js';
import { stacks } from '../../stacks/feature.js';
import { startOrder } from '../../start-order/feature.js';
import { tunnels } from '../../tunnels/feature.js';
import { usage } from '../../usage/feature.js';
import { DEFAULTS_LABEL, FAILURES_LABEL, PLAN_LABEL } from './labels.js';

/** The descriptors of the features below this one. Messages name their labels in this order. */
export const LOWER_FEATURES: readonly Feature[] = [
  startOrder,
  jobs,
  stacks,
  secretVersions,
  automation,
  rebalance,
  alerts,
  data,
  backups,
  ports,
  devices,
  disks,
  encryption,
  folders,
  groups,
  hooks,
  images,
  inventory,
  logins,
  logs,
  machines,
  operator,
  proxy,
  tunnels,
  usage,
  coordination,
];

/** Every label of ours. */
export const LABELS: ReadonlyMap<string, Label> = new Map<string, Label>([
  ...LOWER_FEATURES.flatMap(({ labels = {} }) => Object.entries(labels)),
  // The features that read this list declare their labels here.
  [PLAN_LABEL, { deploy: 'free', place: 'service', example: 'true' }],
  [LOSE_LABEL, { deploy: 'free', place: 'service' }],
  [DEFAULTS_LABEL, { deploy: 'free', place: 'service' }],
  // Nodes write these.
  [FAILURES_LABEL, { deploy: 'admin' }],
  [ABILITY_LABEL_PREFIX, { deploy: 'admin' }],
  [ATTACHMENT_LABEL_PREFIX, { deploy: 'admin' }],
]);
