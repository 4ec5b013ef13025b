import type { Filters } from '../http/index.js';

/** The filters `id`, `name` and `label`, as the manager's lists take them. */
export function commonFilters(filters: Filters): {
  idPrefixes: string[];
  namePrefixes: string[];
  labels: Record<string, string>;
} {
  return {
    idPrefixes: [...filters.get('id')],
    namePrefixes: [...filters.get('name')],
    labels: filters.labels('label'),
  };
}
