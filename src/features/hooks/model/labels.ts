export const POST_START_LABEL = 'com.swarmkit.post-start';
