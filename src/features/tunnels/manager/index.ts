export { containerNamesService } from './container-names.js';
export { TunnelServer } from './tunnel-server.js';
