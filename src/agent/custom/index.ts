export { ExecutorAdapter } from './adapter.js';
export { brokenRules } from './contract.js';
export { executorProblem } from './shape.js';
export type * from './types.js';
