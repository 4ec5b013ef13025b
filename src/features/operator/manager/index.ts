/** The Operator service, backup files, and the diagnosis of managers. */
export type { BackupCrypto, ScryptCost } from './backup-crypto.js';
export { isBackupFile } from './backup-format.js';
export { BACKUP_KEY_FILE_BYTES_MAX, backupSecret, generateBackupKey, openingSecrets } from './backup-key.js';
export type { BackupContents } from './backup-pieces.js';
export { readBackup, type ReadBackup } from './backup-reader.js';
export { sealedBackup, writeBackup } from './backup-writer.js';
export { diagnose, type Diagnosis } from './diagnose.js';
export { hostnameOf, stoppedManagerRemedy } from './diagnose-group.js';
export { named } from './diagnosis.js';
export { DiskMeter } from './disk-meter.js';
export type { ManagerFigures, SecurityFacts } from './examine.js';
export { LoopDelayWindow } from './loop-delay-window.js';
export { examineAll, operatorService, type DashboardLink, type OperatorDeps } from './operator-service.js';
export { problemReadings } from './problem-readings.js';
