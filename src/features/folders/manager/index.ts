export { settingsLostByRollback } from './conflicts.js';
export { FolderKeeper } from './keeper.js';
export { folderServices } from './services.js';
