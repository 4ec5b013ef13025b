export { listInventory } from './list-inventory.js';
