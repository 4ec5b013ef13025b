export { AgentRequests, type Listener } from './agent-requests.js';
export { AwaitedReports } from './awaited-reports.js';
