export { InventoryServer } from './inventory-server.js';
