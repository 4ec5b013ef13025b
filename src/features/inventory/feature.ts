import { Inventory } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const inventory: Feature = {
  services: () => [
    { service: Inventory, reads: [Inventory.method.listInventory], repeatable: [Inventory.method.reportInventory] },
  ],
};
