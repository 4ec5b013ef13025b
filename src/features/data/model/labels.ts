/** With the value `stay`, the tasks of a service run only on the node that has their local volumes. */
export const DATA_LABEL = 'com.swarmkit.data';
/** Marks a volume that a move has created. Its value is the id of the move, which may have a suffix. */
export const DATA_MOVE_LABEL = 'com.swarmkit.data.move';
/** Says that a service or container may use the files of a volume together with others. */
export const DATA_SHARED_LABEL = 'com.swarmkit.data.shared';
/** Marks a volume with files that the swarm has set aside. Its value says what they were. */
export const OLD_COPY_LABEL = 'com.swarmkit.data.old-copy';
/** The stack to which the files of such an old copy belonged. */
export const OLD_COPY_STACK_LABEL = 'com.swarmkit.data.old-copy.stack';
export const IMAGE_VOLUME_LABEL = 'com.swarmkit.image-volume';
/** Marks a volume that only holds sent files. Each node fills its own, so it ties no task to a node. */
export const COPY_LABEL = 'com.swarmkit.data.copy';
/**
 * Marks a volume that is bound to a directory which only this node has, so that a move copies its files. A volume that
 * has replaced such a one has that directory as the value.
 */
export const DIRECTORY_LABEL = 'com.swarmkit.data.directory';
/**
 * The value of {@link DIRECTORY_LABEL} if Compose has used the directory. Its files then take precedence over those of
 * the first deployment.
 */
export const ADOPTED_DIRECTORY = 'adopted';
