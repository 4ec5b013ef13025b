import { runTogether, type Logger } from '../../base/index.js';
import type { Discovery, Election, OpenDiscovery } from '../../classic/discovery/index.js';
import { StoreElection } from '../../classic/election/index.js';
import { openNamedDiscovery, SESSION_MS } from './discovery.js';
import { FatalError } from './flags.js';
import { leadWhenElected } from './lead-when-elected.js';
import type { ManageOptions, Replication } from './manage-options.js';
import { createManagerParts, type ManagedEngines, type ManagerSwitches } from './manager-parts.js';
import type { SwarmWorld } from './world.js';

/** Runs a manager until the signal aborts. */
export async function runManager(
  options: ManageOptions,
  switches: ManagerSwitches,
  world: SwarmWorld,
  log: Logger,
): Promise<void> {
  if (options.overcommit < 0)
    log.warn({}, '-1 < swarm.overcommit < 0 will make swarm take less resource than docker engine offers');
  const { discovery, heartbeatMs, discoveryOpt, replication } = options;
  const discoveryOptions = { heartbeatMs, discoveryOpt, sessionMs: replication?.ttlMs ?? SESSION_MS };
  const open = await openNamedDiscovery(discovery, discoveryOptions, world, log);
  try {
    const election = replication && electionOf(replication, open, world, log);
    const parts = createManagerParts(options, { ...switches, outOfService: open.outOfService, world, log });
    const leadership = (signal: AbortSignal): Promise<void> => {
      if (replication === undefined || election === undefined) return parts.watchdog.run(signal);
      const { watchdog: duty, onLeader } = parts;
      return leadWhenElected(replication.advertise, { election, duty, onLeader, log }, signal);
    };
    await runTogether(world.signal, [
      (signal) => parts.engines.run(signal),
      (signal) => followDiscovery(open.discovery, parts.engines, log, signal),
      (signal) => parts.server.run(signal),
      leadership,
    ]);
  } finally {
    await open.close();
  }
}

/** Passes the addresses from discovery to the engines. Temporary failures change nothing. */
export async function followDiscovery(
  discovery: Discovery,
  engines: Pick<ManagedEngines, 'setAddresses'>,
  log: Logger,
  signal: AbortSignal,
): Promise<void> {
  for await (const seen of discovery.watch(signal)) {
    if (seen instanceof Error) log.error({}, `Discovery error: ${seen.message}`);
    else engines.setAddresses(seen);
  }
}

function electionOf(
  { advertise, ttlMs }: Replication,
  { leaderLock }: OpenDiscovery,
  { clock }: SwarmWorld,
  log: Logger,
): Election {
  if (leaderLock === undefined)
    throw new FatalError('Leader election is only supported with consul, etcd and zookeeper discovery.');
  return new StoreElection(advertise, { lock: leaderLock(advertise, ttlMs), clock, log });
}
