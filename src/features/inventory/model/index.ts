export * from './engine-entries.js';
export * from './port-holders.js';
