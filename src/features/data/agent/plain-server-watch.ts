import { isDeepStrictEqual } from 'node:util';

import { RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import type { LocalVolumes, NodeContainers } from '../../../agent/exec/index.js';
import { hasEnded, VolumeChecks, type PlainServer, type Task } from '../../../api/index.js';
import { delayOnGrid, errorText, reportBug, sleep, type Clock, type FeatureLog } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { unlessUnknown } from '../../leader-abilities.js';
import { taskAsWriter } from '../model/index.js';
import { PlainServerSearch } from './plain-servers.js';

/**
 * The time between two searches. It is short enough for the finding and its alert to appear within a minute. The node
 * polls, because the engine has no event for a database server that a shell starts inside a container.
 */
const PERIOD_MS = 5_000;

/**
 * Database servers on outdated copies are searched for only in every sixth round. They corrupt nothing, and that search
 * inspects every container outside the swarm that has a writable mount.
 */
const ROUNDS_PER_OUTDATED_SEARCH = 6;

interface WatchDeps {
  readonly volumes: Pick<LocalVolumes, 'list'>;
  readonly containers: NodeContainers;
  readonly tasks: () => readonly Task[];
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/**
 * Reports to the leader the containers outside the swarm that run a database server on the files of a task, or on an
 * outdated copy of a moved volume. It runs for as long as the agent's session lasts.
 */
export async function watchPlainServers(channel: RpcChannel, deps: WatchDeps, signal: AbortSignal): Promise<never> {
  const leader = createClient(VolumeChecks, channel);
  let reported: readonly PlainServer[] | undefined;
  let onOutdated: readonly PlainServer[] = [];
  for (let round = 0; ; round++) {
    await sleep(deps.clock, delayOnGrid(deps.clock, PERIOD_MS), signal);
    try {
      const tasks = deps.tasks().filter((task) => !hasEnded(task) && taskAsWriter(task).mounts.length > 0);
      const search = new PlainServerSearch(deps.containers, tasks, signal);
      const secondServers = tasks.length === 0 ? [] : await search.running();
      if (round % ROUNDS_PER_OUTDATED_SEARCH === 0) onOutdated = await search.runningOnOutdatedCopies(deps.volumes);
      const servers = [...secondServers, ...onOutdated];
      if (isDeepStrictEqual(servers, reported)) continue;
      for (const { container, service } of secondServers) {
        deps.log.error({ container, service }, "a container is a second server on a service's database: stop it");
      }
      reported = undefined;
      await leader.reportPlainServers({ servers }, { signal, timeoutMs: RPC_TIMEOUT_MS }).catch(unlessUnknown);
      reported = servers;
    } catch (error) {
      signal.throwIfAborted();
      reportBug(deps.log, error);
      deps.log.debug({ error: errorText(error) }, 'cannot check for second database servers, will retry');
    }
  }
}
