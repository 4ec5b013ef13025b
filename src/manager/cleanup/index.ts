export { CleanupServer } from './cleanup-server.js';
