export * from './after.js';
export * from './clearance.js';
export * from './completion.js';
export * from './labels.js';
export * from './left-images.js';
export * from './order-warnings.js';
export * from './upstream.js';
export * from './wait.js';
