import { isObject } from '../../base/index.js';

const REQUIRED = ['start', 'wait', 'stop'];
const OPTIONAL = ['prepare', 'remove', 'isHealthy', 'usage'];

/** Why a value is no executor, beginning with the name of the member. Undefined if it is one. */
export function executorProblem(given: unknown): string | undefined {
  if (!isObject(given)) return `executor must be an object with the functions ${REQUIRED.join(', ')}`;
  const present = OPTIONAL.filter((name) => given[name] !== undefined);
  const wrong = [...REQUIRED, ...present].find((name) => typeof given[name] !== 'function');
  if (wrong !== undefined) return `executor.${wrong} must be a function`;
  const { keepsTasks = false, timeoutMs = 1 } = given;
  if (typeof keepsTasks !== 'boolean') return 'executor.keepsTasks must be true or false';
  return typeof timeoutMs === 'number' && timeoutMs > 0 ? undefined : 'executor.timeoutMs must be a number above 0';
}
