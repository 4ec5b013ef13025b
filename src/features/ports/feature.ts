import type { Feature } from '../feature.js';
import {
  ADDRESS_LABEL,
  checkAddress,
  checkClientIp,
  checkIpv6,
  checkListen,
  checkPrivatePorts,
  CLIENT_IP_LABEL,
  IPV6_LABEL,
  LISTEN_LABEL,
  PUBLISH_LABEL,
  RESERVED_LABEL,
} from './model/index.js';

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
    [ADDRESS_LABEL]: {
      deploy: 'checked',
      place: 'container',
      check: checkAddress,
      loss: 'new tasks get other addresses, behind a load balancer',
      isLossTolerated: true,
    },
    [IPV6_LABEL]: { deploy: 'free', place: 'container', check: checkIpv6 },
    [LISTEN_LABEL]: { deploy: 'free', place: 'container', check: checkListen },
    [RESERVED_LABEL]: { deploy: 'free' },
  },
};
