import { checkRestartLabel } from '../../specs/completion.js';
import { RESTART_LABEL, WAITS_LABEL, MEMBER_OF_LABEL } from '../../specs/labels.js';
import { checkMemberLabel } from '../../specs/members.js';
import type { Feature } from '../feature.js';
import { AFTER_LABEL, AFTER_START_LABEL, checkFirstStartLabel, FIRST_START_LABEL, parseAfter } from './model/index.js';

export const startOrder: Feature = {
  labels: {
    [AFTER_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: (value) => parseAfter(value).length > 0,
      loss: 'new tasks start without waiting',
    },
    [AFTER_START_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: (value) => parseAfter(value, AFTER_START_LABEL).length > 0,
    },
    [FIRST_START_LABEL]: { deploy: 'free', place: 'container', check: checkFirstStartLabel },
    [RESTART_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: checkRestartLabel,
      loss: 'tasks that have completed are restarted',
      isLossTolerated: true,
    },
    [MEMBER_OF_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: checkMemberLabel,
      loss: 'members may share a node, and are updated all at once',
      isLossTolerated: true,
    },
    [WAITS_LABEL]: { deploy: 'admin' },
  },
};
