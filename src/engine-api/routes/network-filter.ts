import type { Network } from '../../api/index.js';
import { ApiError, type Filters } from '../http/index.js';

/** Names that every engine reserves for its own networks. Source: Docker. */
export const OWN_NAMES: ReadonlySet<string> = new Set(['bridge', 'host', 'none', 'default']);

/** Makes a predicate from filters. As in Docker, texts are regular expressions. */
export function networkFilter(filters: Filters): (network: Network) => boolean {
  const dangling = danglingFilter(filters.get('dangling'));
  const types = filters.get('type');
  for (const type of types) {
    if (type !== 'builtin' && type !== 'custom') throw new ApiError('system', `invalid filter: 'type'='${type}'`);
  }
  return ({ id, spec, driverState }) => {
    const name = spec?.annotations?.name ?? '';
    const isOwn = OWN_NAMES.has(name);
    return (
      filters.allows('driver', (given) => given === (driverState?.name ?? '')) &&
      filters.allows('id', (given) => found(given, id)) &&
      filters.allows('name', (given) => found(given, name)) &&
      filters.allows('scope', (given) => given === 'swarm') &&
      filters.allows('type', (given) => (given === 'builtin') === isOwn) &&
      hasLabels(filters, 'label', spec?.annotations?.labels ?? {}) &&
      (dangling === undefined || dangling !== isOwn)
    );
  };
}

function danglingFilter(values: readonly string[]): boolean | undefined {
  const [value] = values;
  if (value === undefined) return undefined;
  if (values.length > 1) throw new ApiError('invalid-parameter', 'got more than one value for filter key "dangling"');
  if (value === '1' || value === 'true') return true;
  if (value === '0' || value === 'false') return false;
  throw new ApiError(
    'invalid-parameter',
    'invalid value for filter \'dangling\', must be "true" (or "1"), or "false" (or "0")',
  );
}

function found(given: string, text: string): boolean {
  if (given === text) return true;
  try {
    return new RegExp(given, 'u').test(text);
  } catch {
    return false;
  }
}

/** Whether the filters `label` and `label!` of a prune take an object with these labels. */
export function hasPrunedLabels(filters: Filters, labels: Readonly<Record<string, string>>): boolean {
  return hasLabels(filters, 'label', labels) && !(filters.has('label!') && hasLabels(filters, 'label!', labels));
}

/** Whether all requested labels are there, with the requested values if any. */
export function hasLabels(filters: Filters, key: string, labels: Readonly<Record<string, string>>): boolean {
  return Object.entries(filters.labels(key)).every(
    ([name, value]) => Object.hasOwn(labels, name) && (value === '' || labels[name] === value),
  );
}
