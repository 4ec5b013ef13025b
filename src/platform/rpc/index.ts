export { tlsTarget } from './connect.js';
export * from './network.js';
export { serveUpgraded } from './serve-upgraded.js';
