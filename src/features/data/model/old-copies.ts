/**
 * Marks a local volume as an old copy: files that the swarm has set aside instead of deleting them. The value says what
 * they were, as a phrase for `data ls`: "the files and the log of the container shop-web-1".
 */
export const OLD_COPY_LABEL = 'com.swarmkit.data.old-copy';
