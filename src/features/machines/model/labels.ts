export const SSH_LABEL = 'com.swarmkit.ssh';
