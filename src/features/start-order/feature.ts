import { SINCE_0_10, SINCE_0_11, SINCE_0_14 } from '../../specs/abilities.js';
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
      ability: SINCE_0_11,
    },
    [FIRST_START_LABEL]: { deploy: 'free', place: 'container', check: checkFirstStartLabel, ability: SINCE_0_11 },
    [RESTART_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: checkRestartLabel,
      loss: 'tasks that have completed are restarted',
      ability: SINCE_0_10,
    },
    [MEMBER_OF_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: checkMemberLabel,
      loss: 'members may share a node, and are updated all at once',
      ability: SINCE_0_14,
    },
    [WAITS_LABEL]: { deploy: 'admin' },
  },
};
