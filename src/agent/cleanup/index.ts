export { Cleaner, type CleanerDeps } from './cleaner.js';
export { DiskWatch } from './disk-watch.js';
