import type { NodeVolume, VolumeUser } from '../../../api/index.js';
import type { DeletionFacts } from './deletion.js';
import { OLD_COPY_LABEL } from './labels.js';
import { isAsideName } from './restore-volumes.js';

/** The suffixes in the names of leftovers, which are the volumes that restores, moves and rounds create beside a volume. */
const LEFTOVER = /\.swarmkit-(old-[\d-]+|restore-\w+|incomplete|replaced|standby)$/;

/** What a node has found when it looked at the files of a copy. */
export interface CopyDetails {
  readonly sizeBytes: bigint | undefined;
  readonly isEmpty: boolean;
  readonly users: readonly VolumeUser[];
  /** Whether the files have changed since a move took them away. */
  readonly otherWrites: DeletionFacts['otherWrites'];
}

/** A volume on one node. */
export type VolumeInstance = NodeVolume & {
  readonly nodeId: string;
  /** Undefined until the node has looked at the files. */
  readonly details?: CopyDetails | undefined;
};

/** What the nodes have said about one volume. */
export interface CopySights {
  /** Its instances on all nodes, with the leftovers beside them. */
  readonly instances: readonly VolumeInstance[];
  /** The nodes that have listed their volumes, and so have no others. */
  readonly answeredNodeIds: ReadonlySet<string>;
  /** The copies whose stamps may have got their marks only after their nodes have answered. */
  readonly untoldIds?: ReadonlySet<string>;
}

export const NO_SIGHTS: CopySights = { instances: [], answeredNodeIds: new Set() };

/**
 * The volume's name without the suffix that restores and moves give to their extra volumes. For example, it is
 * `shop_pg` for both `shop_pg` and `shop_pg.swarmkit-incomplete`.
 */
export function baseName({ name }: Pick<NodeVolume, 'name'>): string {
  return name.replace(LEFTOVER, '');
}

/** Whether the volume was created to hold files that the swarm has set aside. */
export function isSetAside({ name, labels }: NodeVolume): boolean {
  return OLD_COPY_LABEL in labels || isAsideName(name);
}
