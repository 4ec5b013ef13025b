export { ExplainServer } from './explain-service.js';
export type { ExplainDeps } from './deps.js';
export { specChanges, type Change } from './changes.js';
export { changeLine, forecastLines, planText, refusalLines, stepLines } from './plan-text.js';
export { shownPlan, type ShownPlan } from './shown-plan.js';
export { withoutTemplate } from './shown-values.js';
export { diffSpecs } from './spec-diff.js';
export { durationWords, momentWords } from './words.js';
