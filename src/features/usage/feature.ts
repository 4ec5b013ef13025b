import { Usage } from '../../api/index.js';
import type { Feature } from '../feature.js';

/** The CPU, memory and disk usage of nodes and tasks. Agents report it, and managers keep the last hour in memory. */
export const usage: Feature = {
  services: () => [{ service: Usage, repeatable: Usage.methods }],
};
