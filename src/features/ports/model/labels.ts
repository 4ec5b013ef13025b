export const CLIENT_IP_LABEL = 'com.swarmkit.client-ip';
export const PUBLISH_LABEL = 'com.swarmkit.publish';
