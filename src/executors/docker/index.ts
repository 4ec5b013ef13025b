export * from './plugins/engine-plugins.js';
export * from './executor.js';
export * from './plugins/managed-csi-plugins.js';
export * from './options.js';
