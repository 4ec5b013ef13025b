export { CleanupServer } from './cleanup-server.js';
export { diskDiagnoses, fullDisks } from './disk-rules.js';
