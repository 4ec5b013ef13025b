// A task's status tells its cause only as text. These are the parts of it by which findings know what the task lacks.

export const NO_FREE_ADDRESS = 'no address is free in network';
export const NODE_OUT_OF_MEMORY = 'its node ran out of memory';
export const NODES_WITH_FULL_DISK = 'disk full on';
