/** The engine label with which a node reports that its disk is `low` on space, or `full`. */
export const DISK_LABEL = 'com.swarmkit.disk';
/**
 * The label of the temporary containers that use volumes and images during a `docker system prune` or another prune, so
 * that the engine does not remove them.
 */
export const PRUNE_LABEL = 'com.swarmkit.prune';
/** The engine label with the space that is left on a full disk, such as `1.2 GiB`. */
export const DISK_FREE_LABEL = 'com.swarmkit.disk.free';
/** The cluster's label for how long nodes keep unneeded images. `swarmctl cluster update --keep-images` sets it. */
export const KEEP_IMAGES_LABEL = 'com.swarmkit.keep-images';
