export const DATA_LABEL = 'com.swarmkit.data';
export const DATA_MOVE_LABEL = 'com.swarmkit.data.move';
export const DATA_SHARED_LABEL = 'com.swarmkit.data.shared';
/** Of a volume with files that the swarm has set aside: what they were, and their stack. */
export const OLD_COPY_LABEL = 'com.swarmkit.data.old-copy';
export const OLD_COPY_STACK_LABEL = 'com.swarmkit.data.old-copy.stack';
export const IMAGE_VOLUME_LABEL = 'com.swarmkit.image-volume';
/** Of a volume that only holds sent files. Each node fills its own, so it ties no task to a node. */
export const COPY_LABEL = 'com.swarmkit.data.copy';
/**
 * Of a volume that is bound to a directory which only this node has, so that a move copies its files. A volume that has
 * replaced such a one has that directory as the value.
 */
export const DIRECTORY_LABEL = 'com.swarmkit.data.directory';
/** Its value where Compose has used the directory, whose files then come before those of the first deployment. */
export const ADOPTED_DIRECTORY = 'adopted';
