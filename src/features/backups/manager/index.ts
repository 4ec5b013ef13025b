export { backupFindings } from './backup-findings.js';
