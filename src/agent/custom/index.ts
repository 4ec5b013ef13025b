export { ExecutorAdapter } from './adapter.js';
export { brokenRules } from './contract.js';
export { inProcessExecutor } from './in-process.js';
export { executorProblem } from './shape.js';
export type * from './types.js';
