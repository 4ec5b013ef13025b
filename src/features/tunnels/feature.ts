import { ContainerNames, Tunnels } from '../../api/index.js';
import type { Feature } from '../feature.js';
import { CONTAINER_NAME_LABEL } from './model/labels.js';

export const tunnels: Feature = {
  labels: { [CONTAINER_NAME_LABEL]: { deploy: 'free', place: 'service' } },
  services: () => [{ service: Tunnels }, { service: ContainerNames, reads: ContainerNames.methods }],
};
