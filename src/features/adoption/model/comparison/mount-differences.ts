import { posix } from 'node:path';

import { containerOfSpec, type ServiceSpec } from '../../../../api/index.js';
import { cutAt, listOf, readSize } from '../../../../base/index.js';
import { isAnonymousName } from '../../../../specs/kept-mounts.js';
import { FOLDERS_LABEL } from '../../../../specs/labels.js';
import { cleanPath } from '../../../data/model/index.js';
import { isPartTarget } from '../../../data/model/sent-files.js';
import type { Comparison, InspectedContainer, RequestedMount, Settings } from './engine-settings.js';
import { settingDifferences, type ComparisonRules } from './setting-differences.js';

/** A mount of any kind in one common form: a bind mount, a volume, a tmpfs, a secret or a config. */
interface Mount {
  readonly type: string;
  /** A path or the name of a volume. Empty for an anonymous volume. */
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
  readonly options: Settings;
  /**
   * Whether the mount provides files of the project that Compose would bind-mount. A stack provides them as configs,
   * secrets or a volume.
   */
  readonly hasProjectFiles?: boolean;
}

const OPTION_RULES: ComparisonRules = {
  // These options matter only when the source is created, and `Consistency` matters only on a Mac.
  ignored: ['CreateMountpoint', 'NoCopy', 'Labels', 'DriverConfig', 'Consistency'],
  shown: { Mode: 'mode', Options: 'options', Propagation: 'propagation', SizeBytes: 'size', Subpath: 'subpath' },
};

/** The options that are not compared for a tmpfs: Docker Engine's defaults, and `ro`, which is compared separately. */
const TMPFS_DEFAULTS = ['', 'rw', 'ro', 'noexec', 'nosuid', 'nodev'];

const PROPAGATION = /^r?(private|shared|slave)$/;

const SHARED_MEMORY = '/dev/shm';

/** Lists how the mounts of a task would differ from those of the Compose container that it replaces. */
export function mountDifferences(comparison: Comparison): readonly string[] {
  const before = runningMounts(comparison.running);
  const after = taskMounts(comparison);
  const imageVolumes = Object.keys(comparison.task.Config.Volumes ?? {}).map(cleanPath);
  const isImageVolume = ({ type, source, target }: Mount): boolean =>
    type === 'volume' && source === '' && imageVolumes.includes(target);
  const isPartOfBind = ({ hasProjectFiles, target }: Mount): boolean =>
    hasProjectFiles === true && before.some((one) => one.type === 'bind' && target.startsWith(`${one.target}/`));
  const removed = before.filter((one) => mountAt(after, one.target) === undefined && !isImageVolume(one));
  const added = after.filter((one) => mountAt(before, one.target) === undefined && !isPartOfBind(one));
  const changed = before.flatMap((old) => {
    const next = mountAt(after, old.target);
    return next === undefined ? [] : changesOf(old, next).map((text) => `mount ${old.target}: ${text}`);
  });
  return [...targetsText('removed mounts', removed), ...targetsText('new mounts', added), ...changed];
}

/**
 * The size of the task's tmpfs at `/dev/shm`. Services have no `shm_size`, so a deployment uses this mount instead.
 * Undefined if there is none, or if the Compose container has its own mount at that path.
 */
export function sharedMemoryOf({ running, task }: Comparison): number | undefined {
  if (mountAt(runningMounts(running), SHARED_MEMORY) !== undefined) return undefined;
  const mount = task.HostConfig.Mounts?.find(({ Type, Target }) => Type === 'tmpfs' && Target === SHARED_MEMORY);
  return mount?.TmpfsOptions?.SizeBytes;
}

function changesOf(old: Mount, next: Mount): readonly string[] {
  const accessOf = ({ isReadOnly }: Mount): string => (isReadOnly ? 'read-only' : 'writable');
  const access = old.isReadOnly === next.isReadOnly ? [] : [`${accessOf(old)} -> ${accessOf(next)}`];
  // A changed source is not reported for the project's files, nor for an anonymous volume. Other parts of the plan say
  // where those files come from, and which anonymous volumes stay behind.
  if (old.type === 'bind' && next.hasProjectFiles === true) return access;
  const isSameSource = old.type === next.type && (old.source === next.source || old.source === '');
  if (!isSameSource) return [`${sourceText(old)} -> ${sourceText(next)}`, ...access];
  return [...access, ...settingDifferences(old.options, next.options, OPTION_RULES)];
}

function runningMounts({ Mounts, HostConfig }: InspectedContainer): readonly Mount[] {
  const listed = (Mounts ?? []).map(({ Type, Name = '', Source = '', Destination, Mode = '', RW }): Mount => {
    const target = cleanPath(Destination);
    const requested = HostConfig.Mounts?.find(({ Target }) => cleanPath(Target) === target) ?? {
      BindOptions: { Propagation: Mode.split(',').find((option) => PROPAGATION.test(option)) },
    };
    const source = sourceOf(Type, Type === 'volume' ? Name : Source);
    return { type: Type, source, target, isReadOnly: !RW, options: optionsOf(requested) };
  });
  const tmpfs = Object.entries(HostConfig.Tmpfs ?? {}).map(([target, options]) => tmpfsMount(target, options));
  return [...tmpfs, ...listed.filter(({ target }) => mountAt(tmpfs, target) === undefined)];
}

function taskMounts(comparison: Comparison): readonly Mount[] {
  const { task, spec } = comparison;
  const folders = containerOfSpec(spec.task)?.labels[FOLDERS_LABEL]?.split(',') ?? [];
  const hasSharedMemory = sharedMemoryOf(comparison) !== undefined;
  const files = fileMounts(spec);
  const requested = (task.HostConfig.Mounts ?? []).map((mount): Mount => {
    const { Type, Source = '', ReadOnly = false } = mount;
    const target = cleanPath(mount.Target);
    // A deployment provides a small folder as an empty read-only tmpfs, with a config mounted inside it for each file.
    const holdsConfigs = Type === 'tmpfs' && ReadOnly && files.some((file) => file.target.startsWith(`${target}/`));
    return {
      type: Type,
      source: sourceOf(Type, Source),
      target,
      isReadOnly: ReadOnly,
      options: optionsOf(mount),
      hasProjectFiles: holdsConfigs || folders.includes(Source),
    };
  });
  return [...requested.filter(({ target }) => !(hasSharedMemory && target === SHARED_MEMORY)), ...files];
}

/** The secrets and configs of a task. */
function fileMounts({ task }: ServiceSpec): readonly Mount[] {
  const container = containerOfSpec(task);
  if (container === undefined) return [];
  const references = [
    ...container.secrets.map(({ target }) => ({ target, directory: '/run/secrets' })),
    ...container.configs.map(({ target }) => ({ target, directory: '/' })),
  ];
  return references.flatMap(({ target, directory }) => {
    if (target.case !== 'file' || isPartTarget(container, target.value.name)) return [];
    const path = posix.resolve(directory, target.value.name);
    return { type: 'file', source: '', target: path, isReadOnly: true, options: {}, hasProjectFiles: true };
  });
}

function optionsOf(mount: Partial<RequestedMount>): Settings {
  const { Type: _type, Source: _source, Target: _target, ReadOnly: _readOnly, ...rest } = mount;
  const { BindOptions, VolumeOptions, TmpfsOptions, ...others } = rest;
  const options: Settings = { ...others, ...BindOptions, ...VolumeOptions, ...TmpfsOptions };
  return { ...options, Propagation: options['Propagation'] === 'rprivate' ? '' : options['Propagation'] };
}

/**
 * Converts an entry of `HostConfig.Tmpfs`.
 * @param text its options, such as `size=64m,exec`.
 */
function tmpfsMount(target: string, text: string): Mount {
  const words = text.split(',');
  const values = new Map(words.filter((word) => !TMPFS_DEFAULTS.includes(word)).map((word) => cutAt(word, '=')));
  const size = values.get('size') ?? '0';
  const options = {
    SizeBytes: readSize(size) ?? size,
    Mode: Number.parseInt(values.get('mode') ?? '0', 8),
    Options: [...values]
      .filter(([name]) => name !== 'size' && name !== 'mode')
      .map(([name, value]) => (value === undefined ? [name] : [name, value])),
  };
  return { type: 'tmpfs', source: '', target: cleanPath(target), isReadOnly: words.includes('ro'), options };
}

function sourceOf(type: string, source: string): string {
  if (type === 'bind') return cleanPath(source);
  return isAnonymousName(source) ? '' : source;
}

function mountAt(mounts: readonly Mount[], target: string): Mount | undefined {
  return mounts.find((one) => one.target === target);
}

function sourceText({ type, source }: Mount): string {
  return `${type} ${source}`.trimEnd();
}

function targetsText(title: string, mounts: readonly Mount[]): readonly string[] {
  const targets = mounts.map(({ target }) => target);
  return targets.length === 0 ? [] : [`${title}: ${listOf(targets, Infinity)}`];
}
