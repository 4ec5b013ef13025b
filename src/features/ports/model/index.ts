export * from './client-ip.js';
export * from './ipv6.js';
export * from './labels.js';
export * from './own-address.js';
export * from './port-keys.js';
export * from './port-rules.js';
export * from './private-ports.js';
export * from './port-holders.js';
