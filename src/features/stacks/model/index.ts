export * from './deployment.js';
export * from './deployments.js';
export * from './labels.js';
export * from './quiet.js';
export * from './revision.js';
export * from './stack-health.js';
export * from './stack-settings.js';
export * from './witness.js';
