/** Networks between nodes on a Linux machine. */
export { GossipNetwork } from './gossip-network.js';
export { LinuxMachine } from './linux-machine.js';
