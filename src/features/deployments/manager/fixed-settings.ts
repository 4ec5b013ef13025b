import {
  containerOfSpec,
  hasEnded,
  Mount_Type,
  TaskState,
  taskState,
  type Config,
  type ConfigSpec,
  type Driver,
  type Mount,
  type Secret,
  type SecretSpec,
  type Service,
  type ServiceSpec,
  type TaskSpec,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';

// Some settings of networks, secrets, configs and volumes take effect only when the object is created. If a file
// changes such a setting, the deployment refuses or warns, rather than appear to have applied it.

/** Labels that the docker command and the swarm put on volumes. */
const OWN_LABEL = /^com\.(docker|swarmkit)\./;

/**
 * Returns one sentence if a setting differs between the file (`given`) and the swarm (`actual`), and none otherwise.
 */
export function difference(key: string, given: string | boolean | undefined, actual: typeof given): readonly string[] {
  const text = (value: typeof given): string => {
    if (value === undefined) return 'not set';
    return value === '' ? 'empty' : `${value}`;
  };
  return given === actual ? [] : [`${key} is ${text(given)} in the file, but ${text(actual)} in the swarm`];
}

/** Suggests a name for a new object by adding or raising a number: `shop_back2` for `shop_back`. */
export function unusedName(name: string, isTaken: (name: string) => boolean): string {
  const stem = name.replace(/\d+$/, '');
  let number = stem === name ? 2n : BigInt(name.slice(stem.length)) + 1n;
  while (isTaken(`${stem}${number}`)) number++;
  return `${stem}${number}`;
}

/** Throws if the file changes the driver, driver options or template driver of an existing secret or config. */
export function checkSameDrivers(
  tx: ReadTransaction,
  table: 'secret' | 'config',
  { spec }: Secret | Config,
  given: SecretSpec | ConfigSpec,
): void {
  const driverOf = (one: typeof spec): Driver | undefined =>
    one !== undefined && 'driver' in one ? one.driver : undefined;
  const nameOf = (driver: Driver | undefined): string | undefined => driver?.name || undefined;
  const differences = [
    ...difference('template_driver', nameOf(given.templating), nameOf(spec?.templating)),
    ...difference('driver', nameOf(driverOf(given)), nameOf(driverOf(spec))),
    ...differingKeys('driver_opts', driverOf(given)?.options, driverOf(spec)?.options),
  ];
  if (differences.length === 0) return;
  const name = unusedName(given.annotations?.name ?? '', (one) => tx.find(table, by.name(one)).length > 0);
  const remedy = `to make a new one, give it "name: ${name}"; to keep this one, write it as it is in the swarm`;
  throw refusal(`${differences.join('; ')}, and that cannot change: ${remedy}`);
}

/**
 * Checks whether a service's new spec changes the driver, options or labels of a volume. Docker Engine ignores such
 * changes for a volume that exists. Throws if the driver or options of a local volume change while a running task
 * mounts it, because that volume certainly exists. Returns a warning for all other differences.
 */
export function checkSameVolumes(tx: ReadTransaction, old: Service, spec: ServiceSpec): string | undefined {
  const before = declaredVolumes(old.spec?.task);
  const warnings = [...declaredVolumes(spec.task)].flatMap(([name, mount]) => {
    const earlier = before.get(name);
    if (earlier === undefined) return [];
    const differences = storageDifferences(mount, earlier);
    const labels = differingKeys('labels', usersLabels(mount), usersLabels(earlier));
    if (differences.length + labels.length === 0) return [];
    const text = `volume ${name}: ${[...differences, ...labels].join('; ')}, and a volume that exists cannot change`;
    if (differences.length === 0) return text;
    const remedy = `for a new volume, without the files of this one, give it "name: ${unusedName(name, (one) => before.has(one))}"`;
    const isInUse = tx.find('task', by.service(old.id)).some((task) => {
      const used = declaredVolumes(task.spec).get(name);
      const runs = taskState(task) >= TaskState.RUNNING && !hasEnded(task);
      return runs && used !== undefined && storageDifferences(mount, used).length > 0;
    });
    // Only warn if the change may work: the volume may not exist yet, a driver other than `local` may accept new
    // options, and a name with a template may give each task a new volume.
    if (!isInUse || driverName(earlier) !== 'local' || name.includes('{{')) return `${text}: ${remedy}`;
    throw refusal(`${text}: ${remedy}; to keep this one, write it as before, or declare it as external`);
  });
  return warnings.length === 0 ? undefined : warnings.join('; ');
}

/**
 * The mounts of the volumes that the stack itself declares, by volume name. External volumes are left out: their mounts
 * have neither labels nor a driver.
 */
function declaredVolumes(task: TaskSpec | undefined): ReadonlyMap<string, Mount> {
  const isDeclared = ({ type, source, volumeOptions }: Mount): boolean =>
    type === Mount_Type.VOLUME &&
    source !== '' &&
    (volumeOptions?.driverConfig !== undefined || Object.keys(volumeOptions?.labels ?? {}).length > 0);
  return new Map((containerOfSpec(task)?.mounts ?? []).filter(isDeclared).map((mount) => [mount.source, mount]));
}

function storageDifferences(mount: Mount, earlier: Mount): readonly string[] {
  return [
    ...difference('driver', driverName(mount), driverName(earlier)),
    ...differingKeys(
      'driver_opts',
      mount.volumeOptions?.driverConfig?.options,
      earlier.volumeOptions?.driverConfig?.options,
    ),
  ];
}

function driverName({ volumeOptions }: Mount): string {
  return volumeOptions?.driverConfig?.name || 'local';
}

function usersLabels({ volumeOptions }: Mount): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(volumeOptions?.labels ?? {}).filter(([key]) => !OWN_LABEL.test(key)));
}

/**
 * Returns a sentence for each key whose value differs. The values are not shown, because they may contain passwords.
 */
function differingKeys(
  field: string,
  given: Readonly<Record<string, string>> = {},
  actual: Readonly<Record<string, string>> = {},
): readonly string[] {
  const keys = Object.keys({ ...given, ...actual }).filter((key) => given[key] !== actual[key]);
  return keys.sort().map((key) => `${field}.${key} is not as it was deployed`);
}
