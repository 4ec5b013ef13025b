import type { NodeRole, NodeSpec_Membership, TaskState } from '../api/index.js';

/** How an index is computed from an object. */
export interface Index<T> {
  /** The keys of an object: none, one, or several. */
  readonly keys: (object: T) => readonly string[] | string | undefined;
  /** A cheap test that lets an update skip the index. May return false although the keys are equal. */
  readonly same: (a: T, b: T) => boolean;
}

/**
 * Selects objects of a table. All kinds except `all`, `or`, `idPrefix` and `key` need an index of the table: see
 * `INDEXES`.
 */
export type By =
  | { readonly kind: 'all' }
  | { readonly kind: 'or'; readonly any: readonly By[] }
  | { readonly kind: 'key'; readonly index: Index<never>; readonly key: string }
  | { readonly kind: 'stack'; readonly stack: string }
  | { readonly kind: 'name'; readonly name: string }
  | { readonly kind: 'namePrefix'; readonly prefix: string }
  | { readonly kind: 'idPrefix'; readonly prefix: string }
  | { readonly kind: 'custom'; readonly index: string; readonly key: string }
  | { readonly kind: 'customPrefix'; readonly index: string; readonly prefix: string }
  | { readonly kind: 'role'; readonly role: NodeRole }
  | { readonly kind: 'membership'; readonly membership: NodeSpec_Membership }
  | { readonly kind: 'runtime'; readonly runtime: string }
  | { readonly kind: 'service'; readonly serviceId: string }
  | { readonly kind: 'node'; readonly nodeId: string }
  | { readonly kind: 'slot'; readonly serviceId: string; readonly slot: bigint }
  | { readonly kind: 'desiredState'; readonly state: TaskState }
  | { readonly kind: 'taskState'; readonly state: TaskState }
  | { readonly kind: 'referencedNetwork'; readonly networkId: string }
  | { readonly kind: 'referencedSecret'; readonly secretId: string }
  | { readonly kind: 'referencedConfig'; readonly configId: string }
  | { readonly kind: 'mountSource'; readonly source: string }
  | { readonly kind: 'volumeAttachment'; readonly volumeId: string }
  | { readonly kind: 'resourceKind'; readonly resourceKind: string }
  | { readonly kind: 'group'; readonly group: string }
  | { readonly kind: 'driver'; readonly driver: string };

/** Constructors of finders. Names and prefixes of names ignore case; ids do not. */
export const by = {
  all: (): By => ({ kind: 'all' }),
  or: (...any: readonly By[]): By => ({ kind: 'or', any }),
  /** Searches an index that the caller defines. It must be a constant, because the table keeps it up to date for good. */
  key: (index: Index<never>, key: string): By => ({ kind: 'key', index, key }),
  stack: (stack: string): By => ({ kind: 'stack', stack }),
  name: (name: string): By => ({ kind: 'name', name }),
  namePrefix: (prefix: string): By => ({ kind: 'namePrefix', prefix }),
  idPrefix: (prefix: string): By => ({ kind: 'idPrefix', prefix }),
  custom: (index: string, key: string): By => ({ kind: 'custom', index, key }),
  customPrefix: (index: string, prefix: string): By => ({ kind: 'customPrefix', index, prefix }),
  role: (role: NodeRole): By => ({ kind: 'role', role }),
  membership: (membership: NodeSpec_Membership): By => ({ kind: 'membership', membership }),
  runtime: (runtime: string): By => ({ kind: 'runtime', runtime }),
  service: (serviceId: string): By => ({ kind: 'service', serviceId }),
  node: (nodeId: string): By => ({ kind: 'node', nodeId }),
  slot: (serviceId: string, slot: bigint): By => ({ kind: 'slot', serviceId, slot }),
  desiredState: (state: TaskState): By => ({ kind: 'desiredState', state }),
  taskState: (state: TaskState): By => ({ kind: 'taskState', state }),
  referencedNetwork: (networkId: string): By => ({ kind: 'referencedNetwork', networkId }),
  referencedSecret: (secretId: string): By => ({ kind: 'referencedSecret', secretId }),
  referencedConfig: (configId: string): By => ({ kind: 'referencedConfig', configId }),
  /** All sources with a template count as `{{`. */
  mountSource: (source: string): By => ({ kind: 'mountSource', source }),
  volumeAttachment: (volumeId: string): By => ({ kind: 'volumeAttachment', volumeId }),
  resourceKind: (resourceKind: string): By => ({ kind: 'resourceKind', resourceKind }),
  group: (group: string): By => ({ kind: 'group', group }),
  driver: (driver: string): By => ({ kind: 'driver', driver }),
} as const;
