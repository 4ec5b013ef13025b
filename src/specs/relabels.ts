// The options `:z` and `:Z` of a bind mount. A spec has no field for them, so a label of the container lists them.
import { containerLabelsOf, unlessWrong, wrongLabel, type TaskSpec } from '../api/index.js';
import { RELABEL_LABEL } from './labels.js';

/** What a node announces whose engine uses SELinux. */
export const SELINUX_ABILITY = 'selinux';

/** By the target of a bind mount: `z` lets every container use its source, and `Z` only this service's. */
export type Relabels = ReadonlyMap<string, string>;

/** A target may have commas, but no colon. */
const ENTRY = /(\/[^:]*):([zZ])(?:,|$)/gy;

/** @throws SwarmError InvalidArgument. */
export function parseRelabels(value: string): Relabels {
  const entries = [...value.matchAll(ENTRY)];
  if (entries.length === 0 || entries.map(([entry]) => entry).join('') !== value) {
    throw wrongLabel(RELABEL_LABEL, value, 'must list targets of bind mounts, each with :z or :Z', '/data:Z,/shared:z');
  }
  return new Map(entries.map(([, target = '', mode = '']) => [target, mode]));
}

/** What the container's label asks for. A wrong label asks for nothing. */
export function relabelsOf(spec: TaskSpec | undefined): Relabels {
  const value = containerLabelsOf(spec)[RELABEL_LABEL];
  return (value === undefined ? undefined : unlessWrong(() => parseRelabels(value))) ?? new Map();
}
