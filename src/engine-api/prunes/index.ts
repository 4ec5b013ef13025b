export { GuardedPrunes } from './guarded-prunes.js';
