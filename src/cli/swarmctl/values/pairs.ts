import { AnnotationsSchema, create, type NodeSpec, type VolumeSpec } from '../../../api/index.js';
import { cutAt } from '../../../base/index.js';
import { badValue } from '../usage-error.js';

/** Parses `key=value` labels, and trims blanks around both. */
export function parseLabels(flag: string, given: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    given.map((label) => {
      const [key, value] = cutAt(label, '=');
      if (key.trim() === '' || value === undefined) throw badValue(flag, label, 'write key=value');
      return [key.trim(), value.trim()];
    }),
  );
}

/** Parses driver options: `key[=value]`. */
export function parseOptions(flag: string, given: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    given.map((option) => {
      const [key, value = ''] = cutAt(option, '=');
      if (key === '') throw badValue(flag, option, 'write key=value');
      return [key, value];
    }),
  );
}

/** Label changes, applied in this order: `label` replaces all labels, then `labelAdd`, then `labelRm`. */
export interface LabelFlags {
  readonly label?: readonly string[];
  readonly labelAdd?: readonly string[];
  readonly labelRm?: readonly string[];
}

export function changeLabels(present: Readonly<Record<string, string>>, flags: LabelFlags): Record<string, string> {
  const labels = {
    ...(flags.label === undefined ? present : parseLabels('--label', flags.label)),
    ...parseLabels('--label-add', flags.labelAdd ?? []),
  };
  const removed = new Set(flags.labelRm ?? []);
  return Object.fromEntries(Object.entries(labels).filter(([key]) => !removed.has(key)));
}

export function withLabels<T extends NodeSpec | VolumeSpec>(spec: T, flags: LabelFlags): T {
  const annotations = spec.annotations ?? create(AnnotationsSchema);
  return { ...spec, annotations: { ...annotations, labels: changeLabels(annotations.labels, flags) } };
}
