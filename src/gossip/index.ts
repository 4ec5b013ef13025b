/** The gossip by which the nodes of a swarm share the endpoints of their networks. */
export * from './bootstrap-keys.js';
export * from './gossip.js';
export type { GossipCipher } from './keyring.js';
export * from './port.js';
export * from './sealed-keys.js';
export type { TableEntry } from './table-messages.js';
export * from './transport.js';
export { fromBase64, toBase64, type GossipSnapshot } from './snapshot.js';
