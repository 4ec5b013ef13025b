export * from './labels.js';
export * from './task-move.js';
