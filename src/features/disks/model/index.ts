export * from './disks.js';
export * from './image-names.js';
export * from './labels.js';
