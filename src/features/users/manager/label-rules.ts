import * as api from '../../../api/index.js';
import { FOR_ADMINS } from './refusal.js';

type Labels = Readonly<Record<string, string>>;

/** Docker marks the network `host`, the ingress network and the containers of tasks with such labels. */
const SYSTEM_PREFIX = 'com.docker.swarm.';

/** What the role deploy may do with each label of ours. One that is missing here counts as `admin`. */
export const LABEL_DECISIONS: Readonly<Record<'free' | 'checked' | 'unchanged' | 'admin', readonly string[]>> = {
  free: [
    api.AFTER_LABEL,
    api.ALERTS_LABEL,
    api.BACKUP_LABEL,
    api.BACKUP_CHANGING_LABEL,
    api.BACKUP_KEEP_LABEL,
    api.BACKUP_OF_LABEL,
    api.CLIENT_IP_LABEL,
    api.CRON_LABEL,
    api.CRON_DEADLINE_LABEL,
    api.CRON_OVERLAP_LABEL,
    api.CRON_RUN_LABEL,
    api.CRON_TASKS_LABEL,
    api.CRON_ZONE_LABEL,
    api.DATA_LABEL,
    api.DATA_SHARED_LABEL,
    api.IMAGE_VOLUME_LABEL,
    api.MOVE_ORDER_LABEL,
    api.PLAN_LABEL,
    api.REBALANCE_LABEL,
    api.RESTART_LABEL,
    api.STACK_ON_FAILURE_LABEL,
    api.STACK_REVISIONS_LABEL,
    // Managers write these, and clients send them back. They concern only the object itself.
    api.AUTO_LABEL,
    api.CRON_SINCE_LABEL,
    api.FALLBACK_LABEL,
    api.IGNORED_LABEL,
  ],
  // By the owner of the service, the ports, the revision, and the services that would get the new data.
  checked: [api.ONE_OFF_OF_LABEL, api.PUBLISH_LABEL, api.STACK_ROLLBACK_LABEL, api.VERSIONS_LABEL],
  // They tie an object to another, and a stock leader would store any value.
  unchanged: [api.CRON_OF_LABEL, api.CRON_STOPPED_LABEL, api.CRON_TIME_LABEL, api.VERSION_LABEL, api.VERSION_OF_LABEL],
  admin: [
    api.DEVICES_LABEL,
    api.GPUS_LABEL,
    api.PRIVILEGED_LABEL,
    // These belong on objects that the role does not write.
    api.ABILITY_LABEL_PREFIX,
    api.ATTACHMENT_LABEL_PREFIX,
    api.DATA_MOVE_LABEL,
    api.DISK_LABEL,
    api.DISK_FREE_LABEL,
    api.DRAIN_LABEL,
    api.HOLD_LABEL,
    api.KEEP_IMAGES_LABEL,
    api.MOVE_LABEL,
    api.MOVE_REASON_LABEL,
    api.NAME_SERVERS_LABEL,
    api.PRUNE_LABEL,
    api.STACK_FROM_LABEL,
    api.STACK_NUMBER_LABEL,
    api.STACK_STATE_LABEL,
    api.STACK_UNPROVEN_LABEL,
    api.WAITS_LABEL,
  ],
};

export function labelProblem(labels: Labels, stored: Labels = {}): string | undefined {
  const { free, checked, unchanged, admin } = LABEL_DECISIONS;
  for (const [label, value] of Object.entries(labels)) {
    const plain = label.trim().toLowerCase();
    if (admin.includes(label) || plain.startsWith(SYSTEM_PREFIX)) return `${label} is ${FOR_ADMINS}`;
    if (!plain.startsWith(api.LABEL_PREFIX) || free.includes(label) || checked.includes(label)) continue;
    if (!unchanged.includes(label)) return `${label} is not a label that the role may set; check its spelling`;
    if (value !== stored[label]) return `only managers set ${label}; leave it out`;
  }
  return undefined;
}
