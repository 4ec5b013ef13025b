import { Tunnels } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const tunnels: Feature = {
  services: () => [{ service: Tunnels }],
};
