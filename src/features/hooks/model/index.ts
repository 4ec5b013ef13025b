export * from './labels.js';
export * from './post-start.js';
