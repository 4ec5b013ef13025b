import { Code, invalid, isSwarmError, type SwarmError } from '../../base/index.js';
import { create } from '../codec/index.js';
import { LABEL_PREFIX } from '../labels.js';
import { AnnotationsSchema, type Annotations, type ServiceSpec, type TaskSpec } from '../messages.js';

const NO_LABELS = {};

export function containerLabelsOf(spec: TaskSpec | undefined): Readonly<Record<string, string>> {
  return spec?.runtime.case === 'container' ? spec.runtime.value.labels : NO_LABELS;
}

/** The error for an invalid label value. It says what is wrong, and gives an example that works. */
export function wrongLabel(label: string, value: string, problem: string, example: string): SwarmError {
  const hint = example === '' ? '' : `; for example ${label}=${JSON.stringify(example)}`;
  return invalid(`label ${label}=${JSON.stringify(value)}: ${problem}${hint}`);
}

export function parseSwitch(label: string, value = 'false'): boolean {
  if (/^(true|yes|on|1)$/i.test(value.trim())) return true;
  if (/^(false|no|off|0)$/i.test(value.trim())) return false;
  throw wrongLabel(label, value, 'must be true or false', 'true');
}

/** Undefined if the label is wrong. Managers that do not know a label store any value, which then has no effect. */
export function unlessWrong<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch (error) {
    if (isSwarmError(error, Code.INVALID_ARGUMENT)) return undefined;
    throw error;
  }
}

export function isOwnLabel(label: string): boolean {
  return label.startsWith(LABEL_PREFIX);
}

/** Whether any label has our prefix. Most services have none, and need none of the work that they ask for. */
export function hasOwnLabels(annotations: Annotations | undefined): boolean {
  for (const label in annotations?.labels) if (isOwnLabel(label)) return true;
  return false;
}

/** The spec with changed labels; undefined removes a label. */
export function withLabels<T extends Pick<ServiceSpec, 'annotations'>>(
  spec: T,
  changes: Readonly<Record<string, string | undefined>>,
): T {
  const labels: Record<string, string> = { ...spec.annotations?.labels };
  for (const [label, value] of Object.entries(changes)) {
    if (value === undefined) delete labels[label];
    else labels[label] = value;
  }
  return { ...spec, annotations: { ...(spec.annotations ?? create(AnnotationsSchema)), labels } };
}

/** The error with which `parse` rejects the spec, if it does. */
export function labelError<T>(parse: (spec: T | undefined) => unknown, spec: T | undefined): SwarmError | undefined {
  try {
    parse(spec);
    return undefined;
  } catch (error) {
    if (isSwarmError(error)) return error;
    throw error;
  }
}
