export const DATA_LABEL = 'com.swarmkit.data';
export const DATA_MOVE_LABEL = 'com.swarmkit.data.move';
export const DATA_SHARED_LABEL = 'com.swarmkit.data.shared';
export const IMAGE_VOLUME_LABEL = 'com.swarmkit.image-volume';
