import { containerOfSpec } from '../../api/index.js';
import type { Feature } from '../feature.js';
import { hooksOf, POST_START_LABEL } from './model/index.js';

export const hooks: Feature = {
  labels: {
    [POST_START_LABEL]: {
      deploy: 'checked',
      place: 'container',
      check: (_value, { task }) => hooksOf(containerOfSpec(task)),
      loss: 'tasks without a constraint for hooks may go to nodes that skip them',
      isLossTolerated: true,
    },
  },
};
