export { ExplainServer } from './explain-service.js';
export type { ExplainDeps } from './deps.js';
export { changesText, forecastLines, planText, stepsText } from './plan-text.js';
export { diffSpecs } from './spec-diff.js';
export { momentWords } from './words.js';
