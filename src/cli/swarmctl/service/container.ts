import {
  create,
  ConfigReferenceSchema,
  ContainerSpecSchema,
  FileTargetSchema,
  parseImageReference,
  SecretReferenceSchema,
  type ConfigReference,
  type ContainerSpec,
  type Mount,
  type SecretReference,
  type TaskSpec,
} from '../../../api/index.js';
import { cutAt, errorText } from '../../../base/index.js';
import { badValue, UsageError } from '../usage-error.js';
import { parseInteger } from '../values/amounts.js';
import { parseAttachment } from '../values/attachment.js';
import { parseDuration } from '../values/duration.js';
import { editedList } from '../values/edited-list.js';
import { parseBind, parseNamedPipe, parseTmpfs, parseVolume, withMounts } from '../values/mounts.js';
import { changeLabels, parseLabels } from '../values/pairs.js';
import { parseClusterVolume } from '../values/volume.js';
import { parseUlimit } from '../values/ulimit.js';
import type { References, ServiceFlags } from './flags.js';

/** Mode of secret and config files: readable by every user in the container. Source: SwarmKit. */
const FILE_MODE = 0o444;

/** Limits of the Linux kernel. */
const OOM_SCORE = { min: -1000, max: 1000 } as const;

const CONTAINER_FLAGS: readonly (keyof ServiceFlags)[] = [
  'image',
  'containerLabel',
  'containerLabelAdd',
  'containerLabelRm',
  'hostname',
  'command',
  'args',
  'env',
  'envAdd',
  'envRm',
  'dir',
  'user',
  'tty',
  'openStdin',
  'readOnly',
  'init',
  'stopGracePeriod',
  'oomScoreAdj',
  'ulimit',
  'ulimitAdd',
  'ulimitRm',
  'mountRm',
  'bind',
  'volume',
  'clusterVolume',
  'tmpfs',
  'npipe',
  'secret',
  'config',
  'secretAdd',
  'secretRm',
  'configAdd',
  'configRm',
  'capAdd',
  'capDrop',
];

/** Applies the flags to the task's container. */
export function withContainer(task: TaskSpec, flags: ServiceFlags, references: References): TaskSpec {
  if (CONTAINER_FLAGS.every((flag) => flags[flag] === undefined)) return task;
  if (task.runtime.case !== undefined && task.runtime.case !== 'container') {
    throw new UsageError('this service runs no container: only labels, mode, placement and policies can be changed');
  }
  const present = task.runtime.value ?? create(ContainerSpecSchema);
  const container = withLists(withScalars(present, flags), flags);
  const labels = {
    ...present.labels,
    ...parseLabels('--container-label', flags.containerLabel ?? []),
    ...parseLabels('--container-label-add', flags.containerLabelAdd ?? []),
  };
  return {
    ...task,
    runtime: {
      case: 'container',
      value: {
        ...container,
        labels: changeLabels(labels, { labelRm: flags.containerLabelRm ?? [] }),
        secrets: secretsOf(container.secrets, flags, references),
        configs: configsOf(container.configs, flags, references),
        ...capabilitiesOf(container, flags),
      },
    },
  };
}

function withScalars(container: ContainerSpec, flags: ServiceFlags): ContainerSpec {
  const { image, hostname, dir, user, tty, openStdin, readOnly, init, stopGracePeriod, oomScoreAdj } = flags;
  return {
    ...container,
    ...(image === undefined ? {} : { image: checkedImage(image) }),
    ...(hostname === undefined ? {} : { hostname }),
    ...(dir === undefined ? {} : { dir }),
    ...(user === undefined ? {} : { user }),
    ...(tty === undefined ? {} : { tty }),
    ...(openStdin === undefined ? {} : { openStdin }),
    ...(readOnly === undefined ? {} : { readOnly }),
    ...(init === undefined ? {} : { init }),
    ...(stopGracePeriod === undefined
      ? {}
      : { stopGracePeriod: parseDuration('--stop-grace-period', stopGracePeriod) }),
    ...(oomScoreAdj === undefined
      ? {}
      : { oomScoreAdj: BigInt(parseInteger('--oom-score-adj', oomScoreAdj, OOM_SCORE.min, OOM_SCORE.max)) }),
  };
}

function checkedImage(image: string): string {
  try {
    parseImageReference(image);
    return image;
  } catch (error) {
    throw badValue('--image', image, `${errorText(error)}; write name[:tag] or name@digest`);
  }
}

function withLists(container: ContainerSpec, flags: ServiceFlags): ContainerSpec {
  const { command, args, env, ulimit, mountRm = [] } = flags;
  const ulimits = ulimit?.map((text) => parseUlimit('--ulimit', text)) ?? container.ulimits;
  const addedUlimits = flags.ulimitAdd?.map((text) => parseUlimit('--ulimit-add', text));
  const mounts = container.mounts.filter(({ target }) => !mountRm.includes(target));
  return {
    ...container,
    ...(command === undefined ? {} : { command: [...command] }),
    ...(args === undefined ? {} : { args: [...args] }),
    env: editedList(env ?? container.env, variableName, flags.envAdd, flags.envRm?.map(variableName)),
    ulimits: editedList(ulimits, ({ name }) => name, addedUlimits, flags.ulimitRm),
    mounts: withMounts(mounts, mountsOf(flags)),
  };
}

export function variableName(entry: string): string {
  return cutAt(entry, '=')[0];
}

function mountsOf({ bind, volume, clusterVolume, tmpfs, npipe }: ServiceFlags): readonly Mount[] {
  return [
    ...(bind ?? []).map((text) => parseBind('--bind', text)),
    ...(volume ?? []).map((text) => parseVolume('--volume', text)),
    ...(clusterVolume ?? []).map((text) => parseClusterVolume('--cluster-volume', text)),
    ...(tmpfs ?? []).map((text) => parseTmpfs('--tmpfs', text)),
    ...(npipe ?? []).map((text) => parseNamedPipe('--npipe', text)),
  ];
}

/** Names of the secrets or configs that the flags add. */
export function addedNames(flags: ServiceFlags, kind: 'secret' | 'config'): readonly string[] {
  return additions(flags, kind).map(({ name }) => name);
}

function additions(flags: ServiceFlags, kind: 'secret' | 'config'): ReturnType<typeof parseAttachment>[] {
  const [atCreation, atUpdate] = kind === 'secret' ? [flags.secret, flags.secretAdd] : [flags.config, flags.configAdd];
  return [
    ...(atCreation ?? []).map((text) => parseAttachment(`--${kind}`, text)),
    ...(atUpdate ?? []).map((text) => parseAttachment(`--${kind}-add`, text)),
  ];
}

function secretsOf(present: SecretReference[], flags: ServiceFlags, { secretIds }: References): SecretReference[] {
  const added = additions(flags, 'secret').map(({ name, target }) =>
    create(SecretReferenceSchema, {
      secretId: secretIds.get(name) ?? '',
      secretName: name,
      target: { case: 'file', value: fileTarget(target) },
    }),
  );
  const removed = new Set((flags.secretRm ?? []).map((text) => parseAttachment('--secret-rm', text).name));
  const files = new Set(added.map((reference) => reference.target.value?.name));
  const kept = present.filter(({ secretName, target }) => !removed.has(secretName) && !files.has(target.value?.name));
  return [...kept, ...added];
}

function configsOf(present: ConfigReference[], flags: ServiceFlags, { configIds }: References): ConfigReference[] {
  const added = additions(flags, 'config').map(({ name, target }) =>
    create(ConfigReferenceSchema, {
      configId: configIds.get(name) ?? '',
      configName: name,
      target: { case: 'file', value: fileTarget(target) },
    }),
  );
  const removed = new Set((flags.configRm ?? []).map((text) => parseAttachment('--config-rm', text).name));
  const files = new Set(additions(flags, 'config').map(({ target }) => target));
  const kept = present.filter(
    ({ configName, target }) => !removed.has(configName) && !(target.case === 'file' && files.has(target.value.name)),
  );
  return [...kept, ...added];
}

function fileTarget(name: string): ReturnType<typeof create<typeof FileTargetSchema>> {
  return create(FileTargetSchema, { name, uid: '0', gid: '0', mode: FILE_MODE });
}

/** Adding a capability removes it from the dropped ones, and vice versa. Duplicates are ignored. */
function capabilitiesOf(
  { capabilityAdd, capabilityDrop }: ContainerSpec,
  { capAdd = [], capDrop = [] }: ServiceFlags,
): Pick<ContainerSpec, 'capabilityAdd' | 'capabilityDrop'> {
  const both = capAdd.find((name) => capDrop.includes(name));
  if (both !== undefined) throw new UsageError(`--cap-add and --cap-drop both name ${both}`);
  const without = (list: readonly string[], gone: readonly string[]): string[] =>
    list.filter((name) => !gone.includes(name));
  return {
    capabilityAdd: [...new Set([...without(capabilityAdd, capDrop), ...capAdd])],
    capabilityDrop: [...new Set([...without(capabilityDrop, capAdd), ...capDrop])],
  };
}
