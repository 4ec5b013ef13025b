export const STACK_FROM_LABEL = 'com.swarmkit.stack.from';
export const STACK_NUMBER_LABEL = 'com.swarmkit.stack.number';
export const STACK_ON_FAILURE_LABEL = 'com.swarmkit.stack.on-failure';
export const STACK_REVISIONS_LABEL = 'com.swarmkit.stack.revisions';
export const STACK_ROLLBACK_LABEL = 'com.swarmkit.stack.rollback';
export const STACK_STATE_LABEL = 'com.swarmkit.stack.state';
export const STACK_UNPROVEN_LABEL = 'com.swarmkit.stack.unproven';
