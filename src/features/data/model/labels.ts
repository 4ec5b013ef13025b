export { DIRECTORY_LABEL } from '../../../specs/labels.js';

/** With the value `stay`, the tasks of a service run only on the node that has their local volumes. */
export const DATA_LABEL = 'com.swarmkit.data';
/**
 * Marks a volume that a move has created. Its value is the id of the move, in some cases with a suffix like `.undone`.
 */
export const DATA_MOVE_LABEL = 'com.swarmkit.data.move';
/** Says that a service or container may use the files of a volume together with others. */
export const DATA_SHARED_LABEL = 'com.swarmkit.data.shared';
/** Marks an old copy, which is a volume with files that the swarm has set aside. Its value says what the files were. */
export const OLD_COPY_LABEL = 'com.swarmkit.data.old-copy';
/** The label on an old copy that names the stack to which its files belonged. */
export const OLD_COPY_STACK_LABEL = 'com.swarmkit.data.old-copy.stack';
/** Marks a named volume that a Compose deployment has added for a `VOLUME` of a service's image. */
export const IMAGE_VOLUME_LABEL = 'com.swarmkit.image-volume';
/**
 * Marks a volume that only holds files which a deployment sends from the project's folder. Each node fills its own
 * volume with them, so this volume ties no task to a node.
 */
export const COPY_LABEL = 'com.swarmkit.data.copy';
/**
 * The value of {@link DIRECTORY_LABEL} for a directory that Compose has used before a takeover. The files in that
 * directory then take precedence over those that the first deployment sends.
 */
export const ADOPTED_DIRECTORY = 'adopted';
/** On a volume: `off`, `on`, or the interval of the rounds of its standby copy. On a node: `off` keeps those away. */
export const STANDBY_LABEL = 'com.swarmkit.standby';
/** Marks the volume of a standby copy. Its value is the stack. */
export const STANDBY_OF_LABEL = 'com.swarmkit.standby.of';
/** On the cluster: what each node may send for standby copies in a day, such as `10G`. */
export const STANDBY_TRAFFIC_LABEL = 'com.swarmkit.standby.traffic';
