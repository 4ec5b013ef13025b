import type { Feature } from '../feature.js';
import { checkClientIp, checkPrivatePorts, CLIENT_IP_LABEL, PUBLISH_LABEL } from './model/index.js';

export const ports: Feature = {
  labels: {
    [PUBLISH_LABEL]: {
      deploy: 'checked',
      place: 'container',
      check: checkPrivatePorts,
      loss: 'tasks may go to nodes that do not publish their private ports, or where these are taken',
    },
    [CLIENT_IP_LABEL]: {
      deploy: 'free',
      place: 'container',
      check: checkClientIp,
      loss: 'tasks may go to nodes where they do not see the addresses of clients',
    },
  },
};
