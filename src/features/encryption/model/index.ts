export * from './labels.js';
export * from './network-options.js';
