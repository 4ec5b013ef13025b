export * from './deployment.js';
export * from './deployments.js';
export * from './quiet.js';
export * from './witness.js';
