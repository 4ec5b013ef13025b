export { InventoryServer } from './inventory-server.js';
export { PortWatch } from './port-watch.js';
