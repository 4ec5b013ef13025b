// Tells to whom snapshots belong. A series is the snapshots of one volume of one stack. The lineage lists the swarms
// whose snapshots count as this swarm's own.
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
  /** The name of the stack. restic stores it in the snapshot's host name. */
  readonly host: string;
  /** The path at which the job mounts the volume, `/data/KEY`. restic stores it as the snapshot's path. */
  readonly path: string;
}

/**
 * The ids of the swarms from which this swarm was restored, and last its own. A swarm that was restored on spare
 * machines for a rehearsal has the same cluster id as the original, which still runs. So the cluster id alone cannot
 * tell which of the two may expire a snapshot.
 */
export type Lineage = readonly string[];

/** The series of a stack's volume. `key` is the volume's name under `volumes:` in the Compose file. */
export function seriesOf(stack: string, key: string): Series {
  return { host: stack, path: `/data/${key}` };
}

/** The series of a volume that has its stack's name as a prefix. Undefined for any other. */
export function seriesInStack(stack: string, volume: string): Series | undefined {
  return stack !== '' && volume.startsWith(`${stack}_`) ? seriesOf(stack, volume.slice(stack.length + 1)) : undefined;
}

/** The default name of the volume of this series, `STACK_KEY`, which it has unless the Compose file sets `name:`. */
export function usualName({ host, path }: Series): string {
  return `${host}_${path.slice(path.lastIndexOf('/') + 1)}`;
}

/** This swarm's lineage. For a swarm that was never restored, it has only the cluster's id. */
export function lineageOf(tx: ReadTransaction): Lineage {
  return lineageIn(tx.find('cluster', by.all()), tx.find('resource', by.name(KIND)));
}

/** Like `lineageOf`, for callers that have lists of objects instead of a transaction. */
export function lineageIn(clusters: readonly Cluster[], resources: readonly Resource[]): Lineage {
  return resources.map(recordIn).find((record) => record?.ids.length)?.ids ?? clusters.map(({ id }) => id);
}

/**
 * Appends a new id to the lineage of a swarm that is being restored, so that its snapshots differ from the original's.
 */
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
