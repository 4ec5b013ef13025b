import {
  containerOfSpec,
  nameOf,
  TaskState,
  taskState,
  type ContainerSpec,
  type PlannedStep,
  type Service,
  type StoreSnapshot,
  type Task,
} from '../../../api/index.js';
import { cutAt, listOf } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { servedFiles } from '../../data/model/index.js';

/**
 * Warns of changed variables that a database's image reads only while its directory is empty.
 * @param after the swarm with the deployment.
 */
export function withFirstStartWarnings(
  steps: readonly PlannedStep[],
  before: Pick<StoreSnapshot, 'services'>,
  after: ReadTransaction,
): readonly PlannedStep[] {
  const earlier = new Map(before.services.map((service) => [nameOf(service), service]));
  return steps.map((step) => {
    const { name, plan } = step;
    const old = earlier.get(name);
    const next = old && after.get('service', old.id);
    const warning = plan && next && warningFor(old, next);
    if (!warning || !after.find('task', by.service(next.id)).some(hasServed)) return step;
    return { ...step, plan: { ...plan, warnings: [...plan.warnings, warning] } };
  });
}

/** A server that has only failed, as for lack of a password, may not have created its database yet. */
function hasServed(task: Task): boolean {
  return taskState(task) === TaskState.RUNNING || taskState(task) === TaskState.SHUTDOWN;
}

function warningFor(old: Service, next: Service): string | undefined {
  const [files, nextFiles] = [servedFiles(old.spec), servedFiles(next.spec)];
  const pattern = files?.database?.firstStartVariables;
  if (files === undefined || pattern === undefined) return undefined;
  if (files.source !== nextFiles?.source || files.directory !== nextFiles.directory) return undefined;
  const [before, after] = [valuesOf(old, pattern), valuesOf(next, pattern)];
  const changed = [...after.keys()].filter((name) => before.get(name) !== after.get(name));
  if (changed.length === 0) return undefined;
  return (
    `the image reads ${listOf(changed)} only at its first start, so the database in ${files.source} stays as it is: ` +
    `unless it matches already, make the same change in the database, with swarmctl task exec`
  );
}

/** A variable that names a secret's file changes with that secret. */
function valuesOf({ spec }: Service, pattern: RegExp): ReadonlyMap<string, string> {
  const container = containerOfSpec(spec?.task);
  const variables = (container?.env ?? []).map((variable) => cutAt(variable, '='));
  return new Map(
    variables
      .filter(([name]) => pattern.test(name.replace(/_FILE$/, '')))
      .map(([name, value = '']) => [name, secretAt(container, value) ?? value]),
  );
}

function secretAt(container: ContainerSpec | undefined, path: string): string | undefined {
  return container?.secrets.find(
    ({ target }) => target.case === 'file' && path === target.value.name.replace(/^(?!\/)/, '/run/secrets/'),
  )?.secretId;
}
