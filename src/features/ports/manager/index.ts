export { clientIpFindings } from './client-ip-rules.js';
