export * from './automatic.js';
export * from './labels.js';
export * from './one-off.js';
