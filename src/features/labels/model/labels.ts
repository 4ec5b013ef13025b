export const PLAN_LABEL = 'com.swarmkit.plan';
/** Marks a service that has got the defaults with which it behaves as under Compose. */
export const DEFAULTS_LABEL = 'com.swarmkit.compose-defaults';
/** Of an engine: its features that have had an unexpected error, each as NAME@MILLISECONDS, with commas between. */
export const FAILURES_LABEL = 'com.swarmkit.failures';
