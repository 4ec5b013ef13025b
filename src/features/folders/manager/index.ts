export { folderServices } from './services.js';
