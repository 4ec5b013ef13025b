import { isDeepStrictEqual } from 'node:util';
import {
  containerOfSpec,
  nsFromDuration,
  type ConfigReference,
  type ContainerSpec,
  type HealthConfig,
  type Mount,
  type PortConfig,
  type SecretReference,
  type ServiceSpec,
} from '../../../api/index.js';
import { withoutKeptMounts } from '../../../specs/kept-mounts.js';
import { runsBackup } from '../../backups/model/index.js';
import { DEFAULTS_LABEL } from '../../labels/model/labels.js';
import type { Remarks } from './remarks.js';

/**
 * The only `mode` of a tmpfs that releases up to 0.9.0 accepted in a Compose file. They left it out of the spec, so the
 * services that they deployed have no mode.
 */
const DROPPED_MODE = 0o1777;

/**
 * A value of `DEFAULTS_LABEL`. It marks a service that has the Compose defaults, but still mounts a whole volume
 * although the Compose file names a `subpath`. An old `docker stack deploy` dropped that key, and applying it now would
 * hide the service's files. This value tells later deployments to keep mounting the whole volume.
 */
const EXCEPT_SUBPATH = 'except-subpath';

const HEALTH_DURATIONS = ['interval', 'timeout', 'startPeriod', 'startInterval'] as const;

/**
 * Adjusts a new spec to the form of the deployed spec, so that an unchanged project replaces no task. Earlier releases
 * deployed through `docker stack deploy`, whose versions sorted lists differently and dropped some keys of the Compose
 * file.
 * @param old the deployed spec. Undefined for a new service.
 * @param key the service's key in the project, for notes.
 */
export function asDeployed(
  spec: ServiceSpec,
  old: ServiceSpec | undefined,
  key: string,
  remarks: Remarks,
): ServiceSpec {
  const { task, endpoint, annotations } = spec;
  const deployed = containerOfSpec(old && withoutKeptMounts(old).task);
  if (task?.runtime.case !== 'container' || annotations === undefined || deployed === undefined) return spec;
  const defaults = annotations.labels[DEFAULTS_LABEL];
  const earlierDefaults = old?.annotations?.labels[DEFAULTS_LABEL];
  const exact = inEarlierForm(task.runtime.value, deployed);
  const mayHaveLostSubpath = earlierDefaults === undefined || earlierDefaults === EXCEPT_SUBPATH;
  const mounts = mayHaveLostSubpath ? withWholeVolumes(exact.mounts, deployed, key, remarks) : exact.mounts;
  const isMarked = defaults !== undefined && !isDeepStrictEqual(mounts, exact.mounts);
  const value =
    defaults === undefined
      ? withoutSettingsNeverDeployed({ ...exact, mounts }, deployed, key, remarks)
      : { ...exact, mounts };
  // If a service had only a pids limit, `docker stack deploy` wrote an empty `limits` when it created the service, but
  // no `limits` in an update. So empty limits are left out if the deployed spec has no `limits`.
  const { nanoCpus, memoryBytes } = task.resources?.limits ?? {};
  const staysUnlimited = nanoCpus === 0n && memoryBytes === 0n && old?.task?.resources?.limits === undefined;
  return {
    ...spec,
    annotations: isMarked
      ? { ...annotations, labels: { ...annotations.labels, [DEFAULTS_LABEL]: EXCEPT_SUBPATH } }
      : annotations,
    task: {
      ...task,
      runtime: { case: 'container', value },
      resources: task.resources && staysUnlimited ? { ...task.resources, limits: undefined } : task.resources,
    },
    endpoint: endpoint && { ...endpoint, ports: inEarlierOrder(endpoint.ports, old?.endpoint?.ports ?? [], portText) },
  };
}

/**
 * Copies meaningless details from the deployed container spec: the order of secrets, configs and hosts, and whether an
 * unset duration of the health check is 0 or absent. Versions of the docker CLI differ in these details, and any
 * difference would replace the tasks.
 */
function inEarlierForm(container: ContainerSpec, deployed: ContainerSpec): ContainerSpec {
  const fileOf = ({ target }: SecretReference | ConfigReference): string =>
    target.case === 'file' ? target.value.name : '';
  return {
    ...container,
    command: isSameBackup(container, deployed) ? deployed.command : container.command,
    secrets: inEarlierOrder(container.secrets, deployed.secrets, fileOf),
    configs: inEarlierOrder(container.configs, deployed.configs, fileOf),
    hosts: inEarlierOrder(container.hosts, deployed.hosts, String),
    healthcheck: container.healthcheck && withEarlierZeros(container.healthcheck, deployed.healthcheck),
  };
}

/**
 * Whether both specs are backup jobs with the same variables. Such a job keeps its deployed command, because the leader
 * gives each run the leader's own backup script anyway.
 */
function isSameBackup(container: ContainerSpec, deployed: ContainerSpec): boolean {
  return (
    [container, deployed].every(runsBackup) && isDeepStrictEqual(container.env.toSorted(), deployed.env.toSorted())
  );
}

function inEarlierOrder<T>(items: readonly T[], earlier: readonly T[], nameOf: (item: T) => string): T[] {
  const places = new Map(earlier.map((item, at) => [nameOf(item), at]));
  const placeOf = (item: T): number => places.get(nameOf(item)) ?? earlier.length;
  return items.toSorted((a, b) => placeOf(a) - placeOf(b));
}

function portText({ publishedPort, targetPort, protocol, publishMode }: PortConfig): string {
  return [publishedPort, targetPort, protocol, publishMode].join();
}

function withEarlierZeros(check: HealthConfig, earlier: HealthConfig | undefined): HealthConfig {
  if (earlier === undefined) return check;
  const unsaid = HEALTH_DURATIONS.filter((name) =>
    [check[name], earlier[name]].every((duration) => duration === undefined || nsFromDuration(duration) === 0n),
  );
  return { ...check, ...Object.fromEntries(unsaid.map((name) => [name, earlier[name]])) };
}

/**
 * Removes `subpath` from each mount that is deployed without it, and notes that. Before version 28,
 * `docker stack deploy` dropped `subpath`. Such a service has written its files to the root of the volume, and would no
 * longer find them in the subpath.
 */
function withWholeVolumes(mounts: readonly Mount[], deployed: ContainerSpec, key: string, remarks: Remarks): Mount[] {
  return mounts.map((mount, at) => {
    const { volumeOptions: options, source, target } = mount;
    const earlier = deployed.mounts.find((one) => one.source === source && one.target === target);
    if (!options?.subpath || earlier === undefined || earlier.volumeOptions?.subpath) return mount;
    const remedy = `to change that, move its files into ${options.subpath}, remove the service, and deploy again`;
    remarks.note('kept-difference', `${key}.volumes.${at}`, `it was deployed with all of ${source}, and stays so`, {
      remedy,
    });
    return { ...mount, volumeOptions: { ...options, subpath: '' } };
  });
}

/**
 * Leaves out the settings of a service that earlier releases dropped: the mode of a tmpfs, `oom_score_adj` and
 * variables without a value. Adding them would replace the tasks, so the service gets them only when its image,
 * command, variables or mounts change too.
 */
function withoutSettingsNeverDeployed(
  exact: ContainerSpec,
  deployed: ContainerSpec,
  key: string,
  remarks: Remarks,
): ContainerSpec {
  const mounts = exact.mounts.map((mount): Mount => {
    const { tmpfsOptions: options } = mount;
    if (options?.mode !== DROPPED_MODE || options.options !== '') return mount;
    return { ...mount, tmpfsOptions: options.sizeBytes === 0n ? undefined : { ...options, mode: 0 } };
  });
  const lossy = { ...exact, mounts, env: exact.env.filter((entry) => entry.includes('=')), oomScoreAdj: 0n };
  if (!isDeepStrictEqual(replacingFieldsOf(lossy), replacingFieldsOf(deployed))) return exact;
  const late = { tmpfs: !isDeepStrictEqual(mounts, exact.mounts), oom_score_adj: exact.oomScoreAdj !== 0n };
  for (const [name, isLate] of Object.entries(late)) {
    const text =
      'its tasks were deployed without this setting, and get it when their image, command or variables change';
    if (isLate)
      remarks.note('kept-difference', `${key}.${name}`, text, { remedy: 'to get it now, add --new-defaults' });
  }
  return lossy;
}

/**
 * The fields that `withoutSettingsNeverDeployed` compares, in a form that ignores the order of lists. If one of them
 * has changed, the deployment replaces the tasks in any case, and may as well add the dropped settings.
 */
function replacingFieldsOf({ image, env, command, args, mounts, oomScoreAdj }: ContainerSpec): unknown {
  const mounted = mounts.map(({ target, source, tmpfsOptions }) => `${target} ${source} ${tmpfsOptions?.mode ?? 0}`);
  return [image, env.toSorted(), [...command], [...args], mounted.sort(), oomScoreAdj];
}
