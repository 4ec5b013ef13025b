export type { FileDamage, HistoryFile } from './history-file.js';
export { HistoryKeeper, type HistoryMachine } from './history-keeper.js';
