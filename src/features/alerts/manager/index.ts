export type { HttpPost, HttpPoster } from './post.js';
export { alertReadings, managerAlerts } from './manager-alerts.js';
export type { PastProblem } from './decide.js';
export { actsForLeader } from './stand-in.js';
