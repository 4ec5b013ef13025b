export { PathChecks } from './path-checks.js';
export { type PathReport, checkPaths, noPathCheck } from './path-report.js';
export { isPathFinding } from './path-rules.js';
