export type { HistoryFile } from './history-file.js';
export { HistoryKeeper, type HistoryMachine } from './history-keeper.js';
