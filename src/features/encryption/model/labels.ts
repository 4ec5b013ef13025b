export const NETWORK_OPTIONS_LABEL = 'com.swarmkit.network-options';
