export { labelFindings, labelMistakes, labelWarnings } from './label-warnings.js';
export { serviceProblem } from './problems.js';
export { REQUEST_LABELS } from './request-labels.js';
