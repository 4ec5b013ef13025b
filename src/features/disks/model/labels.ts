export const DISK_LABEL = 'com.swarmkit.disk';
export const PRUNE_LABEL = 'com.swarmkit.prune';
export const DISK_FREE_LABEL = 'com.swarmkit.disk.free';
export const KEEP_IMAGES_LABEL = 'com.swarmkit.keep-images';
