export const PLAN_LABEL = 'com.swarmkit.plan';
export { DEFAULTS_LABEL } from '../../../specs/labels.js';
/** An engine label: the features that have had an unexpected error, as a comma-separated list of NAME@MILLISECONDS. */
export const FAILURES_LABEL = 'com.swarmkit.failures';
