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
 * A value of `DEFAULTS_LABEL`. It marks a service that has the Compose defaults, but still mounts a whole volume
 * although the Compose file names a `subpath`. An old `docker stack deploy` dropped that key, and applying it now would
 * hide the service's files. This value tells later deployments to keep mounting the whole volume.
 */
const EXCEPT_SUBPATH = 'except-subpath';

const HEALTH_DURATIONS = ['interval', 'timeout', 'startPeriod', 'startInterval'] as const;

/**
 * Adjusts a new spec to the form of the deployed spec, so that an unchanged project replaces no task. The service may
 * come from `docker stack deploy`, whose versions sort lists differently, and drop some keys of the file.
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
  const value = { ...exact, mounts };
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
