export { Cleaner, type CleanerDeps } from './cleaner.js';
export { DiskWatch } from './disk-watch.js';
export { PruneQuestions } from './prune-questions.js';
