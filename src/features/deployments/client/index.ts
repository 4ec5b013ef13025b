/** What a client does with a stack: it plans, deploys, follows, rolls back and removes it. */
export { planRollback, type PlannedRollback } from './plan-rollback.js';
