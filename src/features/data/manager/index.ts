/** Local volumes that tasks stay with: the Data service, moves, and findings. */
export { dataFindings } from './findings.js';
export { dataRemedy } from './troubles.js';
export { DataServer } from './data-server.js';
