export { CertificateKeeper } from './certificate-keeper.js';
export { certificateService } from './certificate-services.js';
export { DnsOrders } from './dns-orders.js';
export type { RecentChanges } from './outages.js';
export { NO_WEB, type OutsideWeb, type WebAnswer, type WebRequest } from './outside-web.js';
export { ProxyServer } from './proxy-server.js';
export type { ReleaseTraffic } from './release-traffic.js';
export { runningTasks } from './routed-tasks.js';
export type { ReleaseNeeds, Releases } from './splits.js';
