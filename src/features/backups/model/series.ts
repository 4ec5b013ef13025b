// Whose snapshots are whose. A series is those of one volume of one stack, and the lineage names the swarms whose
// snapshots count as this one's.
import {
  create,
  ExtensionSchema,
  recordKind,
  SwarmLineageSchema,
  type Cluster,
  type Resource,
  type StoreSnapshot,
} from '../../../api/index.js';
import { newId, type Random } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';

const KIND = 'com.swarmkit.backup.lineage';

const { resourceOf, recordIn } = recordKind(KIND, SwarmLineageSchema, () => ({ name: KIND }));

/** What identifies the snapshots of a volume within one swarm, whatever the volume is called. */
export interface Series {
  /** The stack. */
  readonly host: string;
  /** Where the job mounts the volume. */
  readonly path: string;
}

/**
 * The ids of the swarms from which this one was restored, and last its own. A rehearsal on spare machines has the
 * cluster id of the swarm that still runs, so that id alone cannot tell whose snapshots may expire.
 */
export type Lineage = readonly string[];

/** @param key the volume's name in the file of its stack. */
export function seriesOf(stack: string, key: string): Series {
  return { host: stack, path: `/data/${key}` };
}

/** The series of a volume that has its stack's name as a prefix. Undefined for any other. */
export function seriesInStack(stack: string, volume: string): Series | undefined {
  return stack !== '' && volume.startsWith(`${stack}_`) ? seriesOf(stack, volume.slice(stack.length + 1)) : undefined;
}

/** The name that a stack gives the volume of this series, unless the file names it. */
export function usualName({ host, path }: Series): string {
  return `${host}_${path.slice(path.lastIndexOf('/') + 1)}`;
}

export function lineageOf(tx: ReadTransaction): Lineage {
  return lineageIn(tx.find('cluster', by.all()), tx.find('resource', by.name(KIND)));
}

export function lineageIn(clusters: readonly Cluster[], resources: readonly Resource[]): Lineage {
  return resources.map(recordIn).find((record) => record?.ids.length)?.ids ?? clusters.map(({ id }) => id);
}

/** The state of a swarm that is being restored, with an id of its own for its snapshots. */
export function withNewLineage(store: StoreSnapshot, random: Random): StoreSnapshot {
  const { clusters, resources, extensions } = store;
  const ids = [...lineageIn(clusters, resources), newId(random)];
  const meta = clusters[0]?.meta;
  const record = { ...resourceOf(create(SwarmLineageSchema, { ids })), id: newId(random), meta };
  const description = 'The swarms whose snapshots this one continues';
  const kind = { ...create(ExtensionSchema, { id: newId(random), annotations: { name: KIND }, description }), meta };
  return {
    ...store,
    resources: [...resources.filter(({ annotations }) => annotations?.name !== KIND), record],
    extensions: extensions.some(({ annotations }) => annotations?.name === KIND) ? extensions : [...extensions, kind],
  };
}
