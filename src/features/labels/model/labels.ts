export const PLAN_LABEL = 'com.swarmkit.plan';
export { DEFAULTS_LABEL } from '../../../specs/labels.js';
/** Of an engine: its features that have had an unexpected error, each as NAME@MILLISECONDS, with commas between. */
export const FAILURES_LABEL = 'com.swarmkit.failures';
