/** The one list of what is wrong with a swarm: for the dashboard, `cluster doctor`, metrics and alerts. */
export { dismiss } from './dismissals.js';
export { examinationRule, FindingsWatch, type FindingRule } from './findings-watch.js';
export { identified, listed, listedWith } from './listing.js';
export { findingReadings } from './readings.js';
export { findingFrom, findingsResponse, readFindings } from './wire.js';
