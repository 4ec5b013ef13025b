import { isDeepStrictEqual } from 'node:util';

import { RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import type { NodeContainers } from '../../../agent/exec/index.js';
import { hasEnded, VolumeChecks, type PlainServer, type Task } from '../../../api/index.js';
import { errorText, reportBug, sleep, type Clock, type FeatureLog } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { unlessUnknown } from '../../leader-abilities.js';
import { taskAsWriter } from '../model/index.js';
import { PlainServerSearch } from './plain-servers.js';

/** Leaves time for the finding and its alert within a minute. Events would miss a server that a shell starts. */
const PERIOD_MS = 5_000;

interface WatchDeps {
  readonly containers: NodeContainers;
  readonly tasks: () => readonly Task[];
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** Tells the leader of second servers that were started at the engine itself. Runs as long as a session. */
export async function watchPlainServers(channel: RpcChannel, deps: WatchDeps, signal: AbortSignal): Promise<never> {
  const leader = createClient(VolumeChecks, channel);
  let reported: readonly PlainServer[] | undefined;
  for (;;) {
    await sleep(deps.clock, PERIOD_MS, signal);
    try {
      const tasks = deps.tasks().filter((task) => !hasEnded(task) && taskAsWriter(task).mounts.length > 0);
      const servers = tasks.length === 0 ? [] : await new PlainServerSearch(deps.containers, tasks, signal).running();
      if (isDeepStrictEqual(servers, reported)) continue;
      for (const { container, service } of servers) {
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
