import { Code, invalid, isSwarmError, type SwarmError } from '../../base/index.js';
import type { TaskSpec } from '../messages.js';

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
