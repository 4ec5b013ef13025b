export type { HttpPost, HttpPoster } from './post.js';
export { alertReadings, managerAlerts } from './manager-alerts.js';
