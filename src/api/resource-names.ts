// SwarmKit's store wants the names of all resources to differ. So one whose name another kind has taken is stored under
// a longer name. All others keep theirs, by which other programs know them.
import type { Resource } from './messages.js';

/** The stored name of a resource whose own name another kind has taken. */
export function nameWithKind(kind: string, name: string): string {
  return `kind:${encodeURIComponent(kind)}:${name}`;
}

/** The name that a resource was given. */
export function nameInKind({ kind, annotations }: Pick<Resource, 'kind' | 'annotations'>): string {
  const stored = annotations?.name ?? '';
  const prefix = nameWithKind(kind, '');
  return stored.startsWith(prefix) ? stored.slice(prefix.length) : stored;
}
