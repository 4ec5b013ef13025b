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

/** The only mode of a tmpfs that releases up to 0.9.0 took. They did not pass it on. */
const DROPPED_MODE = 0o1777;

/** The value of the label for defaults while a service keeps a whole volume in the place of its `subpath`. */
const EXCEPT_SUBPATH = 'except-subpath';

const HEALTH_DURATIONS = ['interval', 'timeout', 'startPeriod', 'startInterval'] as const;

/**
 * The spec with what must stay of the deployed one, so that an unchanged project replaces no task: whichever release
 * and docker command wrote that, and whatever they lost.
 * @param key that of the service in the project.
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
  const [defaults, earlierDefaults] = [annotations.labels[DEFAULTS_LABEL], old?.annotations?.labels[DEFAULTS_LABEL]];
  const exact = inEarlierForm(task.runtime.value, deployed);
  const mayHaveLostSubpath = earlierDefaults === undefined || earlierDefaults === EXCEPT_SUBPATH;
  const mounts = mayHaveLostSubpath ? withWholeVolumes(exact.mounts, deployed, key, remarks) : exact.mounts;
  const isMarked = defaults !== undefined && !isDeepStrictEqual(mounts, exact.mounts);
  const value =
    defaults === undefined ? withEarlierLosses({ ...exact, mounts }, deployed, key, remarks) : { ...exact, mounts };
  // A limit on processes alone came with empty limits if the service was created with it, and else without.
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

/** Versions of the docker command order some lists differently or by chance, and write "no duration" in two ways. */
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

/** The leader gives each run the program of its own release, so a newer one in the job is no reason to change it. */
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

/** Before version 28, `docker stack` dropped `subpath`. A service that has run so has its files at the volume's root. */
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

/** What a service has run without replaces no task by itself. The service gets it with its next change. */
function withEarlierLosses(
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
  if (!isDeepStrictEqual(essenceOf(lossy), essenceOf(deployed))) return exact;
  const late = { tmpfs: !isDeepStrictEqual(mounts, exact.mounts), oom_score_adj: exact.oomScoreAdj !== 0n };
  for (const [name, isLate] of Object.entries(late)) {
    const text =
      'its tasks were deployed without this setting, and get it when their image, command or variables change';
    if (isLate)
      remarks.note('kept-difference', `${key}.${name}`, text, { remedy: 'to get it now, add --new-defaults' });
  }
  return lossy;
}

/** If this differs from what is deployed, the tasks are replaced anyway. */
function essenceOf({ image, env, command, args, mounts, oomScoreAdj }: ContainerSpec): unknown {
  const mounted = mounts.map(({ target, source, tmpfsOptions }) => `${target} ${source} ${tmpfsOptions?.mode ?? 0}`);
  return [image, env.toSorted(), [...command], [...args], mounted.sort(), oomScoreAdj];
}
