export const DEVICES_LABEL = 'com.swarmkit.devices';
export const GPUS_LABEL = 'com.swarmkit.gpus';
export const PID_LABEL = 'com.swarmkit.pid';
export const PRIVILEGED_LABEL = 'com.swarmkit.privileged';
