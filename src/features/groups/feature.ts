import { parseNetworkMode } from '../../specs/groups.js';
import { GROUP_LABEL, NETWORK_MODE_LABEL } from '../../specs/labels.js';
import type { Feature } from '../feature.js';
import { checkGroupLabel, EXPOSE_LABEL, parseExposedPorts } from './model/labels.js';

export const groups: Feature = {
  labels: {
    [GROUP_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: checkGroupLabel,
      loss: 'new tasks may start on another node than their group',
      isLossTolerated: true,
    },
    [NETWORK_MODE_LABEL]: {
      deploy: 'checked',
      place: 'container',
      check: parseNetworkMode,
      loss: 'tasks may go to nodes that give them a network of their own',
      isLossTolerated: true,
    },
    [EXPOSE_LABEL]: { deploy: 'free', place: 'container', check: parseExposedPorts },
  },
};
