/** The one list of what is wrong with a swarm: for the dashboard, `cluster doctor`, metrics and alerts. */
export { diskDiagnoses, fullDisks } from './disk-rules.js';
export { dismiss } from './dismissals.js';
export { FindingsWatch } from './findings-watch.js';
export { ImageSupply } from './image-supply.js';
export { identified, listed, listedWith } from './listing.js';
export { PathChecks } from './path-checks.js';
export { checkPaths, noPathCheck, type PathReport } from './path-report.js';
export { isPathFinding } from './path-rules.js';
export { findingReadings } from './readings.js';
export { findingsResponse, readFindings } from './wire.js';
