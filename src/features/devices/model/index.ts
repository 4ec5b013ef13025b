export * from './labels.js';
export * from './rights.js';
