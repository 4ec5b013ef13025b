import { words } from '../../test/support/engines/docker-cli.js';
import { markVariable } from '../managers/agent-messages.js';
import type { RoundsOf } from './cases.js';
import { createService, untilRunning, withClusters, type Cluster } from './clusters.js';
import { measureRounds, secondsFor } from './rounds.js';

const REPLICAS = 20;

export function rolling(): Promise<RoundsOf<'rolling'>> {
  return withClusters(['stock', 'ours'], async (clusters) => {
    await Promise.all(clusters.map(startService));
    return measureRounds(clusters, { rounds: 3 }, async (cluster, mark) => ({
      updated: await secondsFor(() => update(cluster, mark)),
    }));
  });
}

async function startService(cluster: Cluster): Promise<void> {
  await cluster.docker.ok(words('network create --driver overlay blue'));
  // With a short time to monitor, an update has completed before the next one begins.
  const flags = `--network blue --replicas ${REPLICAS} --update-parallelism 5 --update-monitor 1ms`;
  await createService(cluster, 'web', flags);
  await untilRunning(cluster, 'web', REPLICAS);
}

async function update(cluster: Cluster, mark: string): Promise<void> {
  await cluster.docker.ok(words(`service update --detach --no-resolve-image --env-add ${markVariable(mark)} web`));
  await untilRunning(cluster, mark, REPLICAS);
}
