import { Coordination } from '../../api/index.js';
import type { Feature } from '../feature.js';
import { OWNER_LABEL, STATUS_LABEL } from './model/labels.js';

export const coordination: Feature = {
  labels: {
    [OWNER_LABEL]: { deploy: 'free', place: 'service' },
    [STATUS_LABEL]: { deploy: 'admin' },
  },
  services: () => {
    const { checkManagers, settleWrite, takeLease, checkLease, watchLease } = Coordination.method;
    // The client repeats these sooner than a follower would.
    return [
      { service: Coordination, reads: [checkManagers], freshChanges: [settleWrite, takeLease, checkLease, watchLease] },
    ];
  },
};
