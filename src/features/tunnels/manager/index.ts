export { TunnelServer } from './tunnel-server.js';
