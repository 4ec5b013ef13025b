export * from './after.js';
export * from './clearance.js';
export * from './first-start.js';
export * from './labels.js';
export * from './left-images.js';
export * from './order-rules.js';
export * from './order-warnings.js';
export * from './upstream.js';
