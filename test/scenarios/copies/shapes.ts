/**
 * Where an application keeps its data.
 * - `spread`: a volume with a fixed name, in a service with `max_replicas_per_node`.
 * - `fixed primary`: three members, of which two copy the first, whatever that has.
 * - `elected primary`: three members of Patroni, which refill an empty one.
 * - `own files`: a fixed name. Under Compose, the container also has large and small files outside its volumes.
 */
const KINDS = [
  'fixed name',
  'slots',
  'spread',
  'folder',
  'image volume',
  'fixed primary',
  'elected primary',
  'own files',
] as const;

export interface Shape {
  readonly kind: (typeof KINDS)[number];
  readonly hasBackups: boolean;
}

export const SHAPES: readonly Shape[] = KINDS.flatMap((kind) =>
  [true, false].map((hasBackups) => ({ kind, hasBackups })),
);

export function shapeName({ kind, hasBackups }: Shape): string {
  return `${kind}, ${hasBackups ? 'with' : 'without'} backups`;
}

export function isGroup({ kind }: Shape): boolean {
  return kind === 'fixed primary' || kind === 'elected primary';
}
