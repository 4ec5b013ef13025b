import { HIDDEN, type FieldChange } from '../../../api/index.js';
import { AUTO_LABEL } from '../../automation/model/index.js';
import { BACKUP_OF_LABEL } from '../../backups/model/index.js';
import type { ShownStep } from '../../deployments/client/plan-view.js';
import type { Change } from '../../explain/manager/index.js';
import { folderOfVolume, writtenPath } from '../../folders/model/folder-names.js';
import { isJob, namedServicesOf, type Project } from '../model/project.js';

const ENVIRONMENT = 'task.container.env';
const PAYLOADS = ['task.container.secrets', 'task.container.configs'];

/**
 * Returns an adapter for the steps of the leader's plan, which prepares one step at a time for display. The adapter
 * adds whether the service is a job or a backup job, and splits a change of the variables, secrets or configs into one
 * change for each of them.
 */
export function projectSteps(project: Project): (step: ShownStep) => ShownStep {
  const jobs = namedServicesOf(project)
    .filter(isJob)
    .map(({ name }) => `${project.name}_${name}`);
  return ({ plan, ...step }) => {
    if (plan === undefined) return step;
    // For a job, only the slots in which a task starts are shown. The other slots hold its earlier runs.
    const slots = plan.slots.filter(({ start }) => start !== undefined || !jobs.includes(step.name));
    const changes = plan.changes.flatMap((change) => inJson(change, plan.differences));
    const kind = { isJob: jobs.includes(step.name), backupOf: backedUpVolume(project, step.name) };
    return { ...step, ...kind, plan: { ...plan, slots, changes } };
  };
}

/**
 * For a backup job, returns the key of the volume that it backs up, or the folder's path if the volume holds a folder
 * of the project. Undefined for other services.
 */
function backedUpVolume({ name: stack, services, volumes = {} }: Project, service: string): string | undefined {
  const volume = services[service.slice(stack.length + 1)]?.deploy?.labels?.[BACKUP_OF_LABEL];
  if (volume === undefined) return undefined;
  const key = Object.keys(volumes).find((one) => volumes[one]?.name === volume) ?? volume;
  const folder = folderOfVolume(stack, `${stack}_${key}`);
  return folder === undefined ? key : writtenPath(folder.path);
}

/**
 * Splits the change of a list field into one change for each variable, secret or config, as the plan's JSON output
 * shows them. The values of variables are hidden.
 */
function inJson(change: FieldChange, differences: readonly Change[]): readonly FieldChange[] {
  if (change.field === `annotations.labels["${AUTO_LABEL}"]`) return [];
  if (PAYLOADS.includes(change.field)) return asNewData(change) ?? [change];
  if (change.field !== ENVIRONMENT) return [change];
  return differences
    .filter(({ title }) => title.startsWith('variable '))
    .map(({ kind, title }) => ({
      ...change,
      field: title.replace('variable ', `${ENVIRONMENT}.`),
      before: kind === 'added' ? '' : HIDDEN,
      after: kind === 'removed' ? '' : HIDDEN,
    }));
}

/**
 * Splits the change of a service's secrets or configs into one change for each that gets new data. Returns undefined if
 * the mounted files differ too, as when a secret is added.
 */
function asNewData(change: FieldChange): readonly FieldChange[] | undefined {
  const before = referencesIn(change.before);
  const after = referencesIn(change.after);
  if (before.map(({ file }) => file).join() !== after.map(({ file }) => file).join()) return undefined;
  return after
    .filter(({ id }, at) => id !== before[at]?.id)
    .map(({ name }) => ({
      ...change,
      field: `${change.field}.${String(name)}`,
      before: '(old data)',
      after: '(new data)',
    }));
}

function referencesIn(json: string): readonly Record<'id' | 'name' | 'file', unknown>[] {
  return (JSON.parse(json || '[]') as readonly Record<string, unknown>[]).map((one) => ({
    id: one['secretId'] ?? one['configId'],
    name: one['secretName'] ?? one['configName'],
    file: JSON.stringify(one['file']),
  }));
}
