/** Calls between programs, without a transport: services, clients, channels, and who may call. */
export * from './authorization.js';
export * from './control-lookups.js';
export * from './csi-plugins.js';
export * from './dial-manager.js';
export * from './forwarding.js';
export * from './local-channel.js';
export * from './message-queue.js';
export * from './network.js';
export * from './rpc.js';
export * from './served-call.js';
export * from './service-table.js';
export * from './tunnel-failure.js';
export * from './tunnel-outbox.js';
export * from './tunnel.js';
export * from './wire-channel.js';
export * from './wire.js';
export * from './error-kind.js';
