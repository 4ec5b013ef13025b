export const CONTAINER_NAME_LABEL = 'com.swarmkit.container-name';
