export * from './labels.js';
export * from './network-options.js';
export * from './public-hosts.js';
