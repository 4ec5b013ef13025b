export type { DiskUse } from './usage-history.js';
export { UsageServer, type NodeReport } from './usage-server.js';
export { usageReadings } from './usage-readings.js';
export type { Boot } from './usage-server.js';
