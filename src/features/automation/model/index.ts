export * from './automatic.js';
export * from './labels.js';
