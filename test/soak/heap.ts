import { readFileSync } from 'node:fs';

/** A plain object is known by so many of its first properties. */
const PROPERTIES_MAX = 3;
/** What the compiler keeps has other types. */
const COUNTED = /^(object|closure|regexp|bigint|.*string)$/;
/** These can grow while the number of objects stays the same. */
export const ARRAYS_KIB = 'KiB in arrays and maps';
export const BUFFERS_KIB = 'KiB in buffers';

interface Snapshot {
  readonly snapshot: {
    readonly meta: Readonly<
      Record<'node_fields' | 'edge_fields', string[]> & Record<'node_types' | 'edge_types', [string[]]>
    >;
  };
  readonly nodes: readonly number[];
  readonly edges: readonly number[];
  readonly strings: readonly string[];
}

type Counts = ReadonlyMap<string, number>;

/** Counts the objects in a heap snapshot of V8 by their constructor. */
export function retainedObjects(path: string): Counts {
  const { snapshot, nodes, edges, strings } = JSON.parse(readFileSync(path, 'utf8')) as Snapshot;
  const { node_fields: fields, edge_fields: edgeFields, node_types: types, edge_types: edgeTypes } = snapshot.meta;
  const counts = new Map<string, number>();
  const add = (key: string, amount: number) => counts.set(key, (counts.get(key) ?? 0) + amount);
  for (let at = 0, edge = 0; at < nodes.length; at += fields.length) {
    const field = (name: string): number => nodes[at + fields.indexOf(name)] ?? 0;
    const [type = '', name = ''] = [types[0][field('type')], strings[field('name')]];
    const properties: string[] = [];
    for (let left = field('edge_count'); left > 0; left--, edge += edgeFields.length) {
      if (name === 'Object' && edgeTypes[0][edges[edge] ?? 0] === 'property')
        properties.push(strings[edges[edge + 1] ?? 0] ?? '');
    }
    const shape = properties.filter((one) => one !== '__proto__').slice(0, PROPERTIES_MAX);
    if (type === 'array' || type === 'native')
      add(type === 'array' ? ARRAYS_KIB : BUFFERS_KIB, field('self_size') / 1_024);
    else if (type === 'object') add(name === 'Object' ? `{${shape.join()}}` : name.replace(/ @\d+$/, ''), 1);
    else if (type === 'string' && /^([\da-z]{25}|[\da-f]{64})$/.test(name)) add('ids', 1);
    else if (COUNTED.test(type)) add(type === 'closure' ? `${name}()` : type.replace(/.* /, ''), 1);
  }
  return counts;
}

/** What has grown by more than its slack, the largest growth first. */
export function growth(before: Counts, after: Counts, slackOf: (name: string) => number): readonly string[] {
  return [...after]
    .map(([name, count]) => ({ name, from: Math.round(before.get(name) ?? 0), to: Math.round(count) }))
    .filter(({ name, from, to }) => to - from > slackOf(name))
    .sort((a, b) => b.to - b.from - (a.to - a.from))
    .map(({ name, from, to }) => `${name}: ${from} to ${to}`);
}
