import { Code, ID_LENGTH, ignoreMissing, invalid, refusal, SwarmError } from '../../base/index.js';
import type { Filter } from './calls.js';
import type { Kind, ListFilters, Stored } from './kinds.js';
import type { Manager } from './manager.js';

/** The objects of a kind that a user's filter means. */
export interface Selection<M> {
  readonly filters: ListFilters;
  readonly matches: (object: M) => boolean;
}

export function selectionOf<M extends Stored>(kind: Kind<M>, { name, namePrefix, labels = {} }: Filter): Selection<M> {
  const hasLabels = (own: Readonly<Record<string, string>> = {}): boolean =>
    Object.entries(labels).every(([key, value]) => Object.hasOwn(own, key) && (value === '' || own[key] === value));
  return {
    filters: { names: name ? [name] : [], namePrefixes: namePrefix ? [namePrefix] : [], labels: { ...labels } },
    matches: (object) =>
      kind.has?.(object) !== false &&
      (name === undefined || kind.nameOf(object) === name) &&
      kind.nameOf(object).startsWith(namePrefix ?? '') &&
      hasLabels(kind.labelsOf(object)),
  };
}

export async function listObjects<M extends Stored>(
  manager: Manager,
  kind: Kind<M>,
  { filters, matches }: Selection<M>,
): Promise<M[]> {
  return (await manager.ask((call) => kind.list(filters, call))).filter(matches);
}

/** Unlike the docker command, it takes no prefix of an id: a program's `remove('a')` must not hit something else. */
export async function findObject<M extends Stored>(manager: Manager, kind: Kind<M>, idOrName: string): Promise<M> {
  if (typeof idOrName !== 'string' || idOrName === '') throw invalid(`give the id or name of a ${kind.name}`);
  if (idOrName.length === ID_LENGTH) {
    const found = await manager.ask((call) => kind.get(idOrName, call)).catch(ignoreMissing);
    if (found !== undefined && kind.has?.(found) !== false) return found;
  }
  const [first, ...others] = await listObjects(manager, kind, selectionOf(kind, { name: idOrName }));
  if (first === undefined) throw new SwarmError(Code.NOT_FOUND, `${kind.name} ${idOrName} not found`);
  if (others.length === 0) return first;
  const ids = [first, ...others].map(({ id }) => id).join(', ');
  throw refusal(`${kind.name} ${idOrName} is ambiguous: give one of the ids ${ids}`);
}
