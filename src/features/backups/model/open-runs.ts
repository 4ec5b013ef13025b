import { containerOfSpec, isComplete, type StoreSnapshot } from '../../../api/index.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import { runsBackup } from './job-settings.js';
import { isSession } from './swarm-repository.js';

/**
 * Removes the unfinished backup runs and the sessions from the state of a swarm that is being restored. Otherwise the
 * runs would continue on the restored, older files, and store them as the newest snapshots of the original swarm.
 */
export function withoutOpenRuns(store: StoreSnapshot): StoreSnapshot {
  const done = new Set(store.tasks.filter(isComplete).map(({ serviceId }) => serviceId));
  const runs = store.services.filter(({ id, spec }) => {
    const container = containerOfSpec(spec?.task);
    const isRun = spec?.annotations?.labels[CRON_OF_LABEL] !== undefined && container && runsBackup(container);
    return isSession(spec) || (isRun && !done.has(id));
  });
  const ids = new Set(runs.map(({ id }) => id));
  return {
    ...store,
    services: store.services.filter(({ id }) => !ids.has(id)),
    tasks: store.tasks.filter(({ serviceId }) => !ids.has(serviceId)),
  };
}
