export const PLAN_LABEL = 'com.swarmkit.plan';
