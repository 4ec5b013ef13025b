export * from './http/index.js';
export * from './cluster/index.js';
export * from './prunes/index.js';
export * from './routes/index.js';
export * from './users/index.js';
