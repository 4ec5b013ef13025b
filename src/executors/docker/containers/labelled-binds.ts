// Bind mounts whose sources get an SELinux label. The engine labels only entries of `Binds`.
import { createHash } from 'node:crypto';

import { containerSpec } from '../../../agent/exec/index.js';
import { Mount_Type, type Mount, type Task } from '../../../api/index.js';
import { relabelsOf } from '../../../specs/relabels.js';
import { propagationName } from './mounts.js';

/** SELinux keeps containers apart by a pair of these categories. Source: container-selinux. */
const CATEGORIES = 1024;

export interface LabelledBinds {
  /** The entry of `Binds` that replaces each mount. */
  readonly binds: ReadonlyMap<Mount, string>;
  readonly securityOptions: readonly string[];
}

export const NO_LABELLED_BINDS: LabelledBinds = { binds: new Map(), securityOptions: [] };

export function labelledBinds(task: Task): LabelledBinds {
  const { mounts, privileges } = containerSpec(task);
  const modes = relabelsOf(task.spec);
  const labelled = mounts.filter((mount) => modes.has(mount.target) && fitsBinds(mount));
  const entryOf = ({ source, target, readonly, bindOptions }: Mount): string => {
    const options = [readonly ? 'ro' : 'rw', modes.get(target), bindOptions && propagationName(bindOptions)];
    return `${source}:${target}:${options.filter(Boolean).join(',')}`;
  };
  const [privateSource] = labelled.flatMap(({ source, target }) => (modes.get(target) === 'Z' ? source : [])).sort();
  const hasOwnLevel = Boolean(privileges?.selinuxContext?.level) || privileges?.selinuxContext?.disable === true;
  return {
    binds: new Map(labelled.map((mount) => [mount, entryOf(mount)])),
    securityOptions: privateSource === undefined || hasOwnLevel ? [] : [`label=level:${levelFor(privateSource)}`],
  };
}

/** `Binds` has no way to write a colon in a path, or the options about nested mounts. */
function fitsBinds({ type, source, target, bindOptions }: Mount): boolean {
  const { nonrecursive, readonlynonrecursive, readonlyforcerecursive } = bindOptions ?? {};
  const hasOtherOptions = [nonrecursive, readonlynonrecursive, readonlyforcerecursive].includes(true);
  return type === Mount_Type.BIND && !`${source}${target}`.includes(':') && !hasOtherOptions;
}

/**
 * The engine gives each container a random level, and `Z` gives that to the files. A new task would then take them from
 * the old one, from another replica, or a one-off command from its service. So the level follows from the path.
 */
function levelFor(source: string): string {
  const hash = createHash('sha256').update(source).digest();
  const first = hash.readUInt16BE(0) % CATEGORIES;
  const second = (first + 1 + (hash.readUInt16BE(2) % (CATEGORIES - 1))) % CATEGORIES;
  return `s0:c${Math.min(first, second)},c${Math.max(first, second)}`;
}
