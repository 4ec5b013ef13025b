import { PlannedStep_Kind, type Denial, type PlannedStep } from '../../../api/index.js';

/** The keys of a Compose service, by the start of the fields of a spec that they set. */
const KEYS_BY_FIELD = [
  ['annotations', 'deploy.labels'],
  ['endpoint.ports', 'ports'],
  ['task.container.capability_add', 'cap_add'],
  ['task.container.configs', 'configs'],
  ['task.container.image', 'image'],
  ['task.container.mounts', 'volumes'],
  ['task.container.oom_score_adj', 'oom_score_adj'],
  ['task.container.privileges', 'security_opt'],
  ['task.container.secrets', 'secrets'],
  ['task.container.sysctls', 'sysctls'],
  ['task.container.ulimits', 'ulimits'],
  ['task.log_driver', 'logging'],
  ['task.networks', 'networks'],
  ['task.resources', 'deploy.resources'],
] as const;

/**
 * The key of a Compose file that has caused a denial, such as `services.web.ports`. Several keys become labels of the
 * container, and the denial's text names the label. The key is then that of the whole service.
 */
export function deniedKey(stack: string, { kind, name }: Pick<PlannedStep, 'kind' | 'name'>, denial: Denial): string {
  const short = name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
  const object = `${PlannedStep_Kind[kind].toLowerCase()}s.${short}`;
  if (kind !== PlannedStep_Kind.SERVICE) return object;
  // A port on one address is a label too.
  if (denial.grantFlag === '--ports-add') return `${object}.ports`;
  const [, key] = KEYS_BY_FIELD.find(([start]) => denial.field.startsWith(start)) ?? [];
  return key === undefined ? object : `${object}.${key}`;
}
