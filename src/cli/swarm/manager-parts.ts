import { sleep, type Clock, type Component, type Logger } from '../../base/index.js';
import { ClassicCluster } from '../../classic/cluster/index.js';
import type { OpenDiscovery } from '../../classic/discovery/index.js';
import { EngineSet } from '../../classic/engines/index.js';
import { withOvercommit } from '../../classic/placement/index.js';
import { connectEngine, outOfServiceFile, resolveHost } from '../../platform/classic/classic-engine.js';
import { createClassicServer } from '../../platform/classic/classic-server.js';
import { cpuProfile, type HttpAddress } from '../../platform/index.js';
import { PRODUCT_VERSION } from '../../platform/product.js';
import { DebugPages } from '../swarmd/debug-pages.js';
import { withoutToken } from './discovery.js';
import type { ManageOptions } from './manage-options.js';
import { sharedOutOfService } from './out-of-service.js';
import type { SwarmWorld } from './world.js';

/** Flags in front of the command. */
export interface ManagerSwitches {
  readonly isDebug: boolean;
  readonly isExperimental: boolean;
}

export interface ManagerPartsDeps extends ManagerSwitches {
  /** The engines that are out of service, shared by the managers of a cluster; undefined if they share no store. */
  readonly outOfService: OpenDiscovery['outOfService'];
  readonly world: SwarmWorld;
  readonly log: Logger;
}

export interface ManagedEngines extends Component {
  /** Sets the addresses that discovery currently reports, as `host:port`. */
  setAddresses(addresses: readonly string[]): void;
}

/** A manager without its discovery and its elections. */
export interface ManagerParts {
  readonly engines: ManagedEngines;
  /** Reschedules the containers of dead engines; runs on only one manager. */
  readonly watchdog: Component;
  /** Serves the API. */
  readonly server: Component;
  /** Called when another manager leads; never called if there is only one. */
  readonly onLeader: (address: string | undefined) => void;
}

/** Creates the parts of a manager, without running them. */
export function createManagerParts(
  options: ManageOptions,
  { isDebug, isExperimental, outOfService, world, log }: ManagerPartsDeps,
): ManagerParts {
  const { clock, random, disk, environment } = world;
  const { tls, replication, refreshedNameFilter, overcommit } = options;
  const ownFile = outOfServiceFile(disk, `${environment['HOME'] ?? '.'}/.swarm/out-of-service`);
  const engines = new EngineSet(
    { refreshMinMs: options.refreshMinMs, refreshMaxMs: options.refreshMaxMs, failureRetry: options.failureRetries },
    {
      clock,
      random,
      log,
      connect: (address) => connectEngine(address, tls),
      resolve: resolveHost,
      withOvercommit: (amount) => withOvercommit(amount, overcommit),
      outOfService: outOfService === undefined ? ownFile : sharedOutOfService(outOfService, ownFile, log),
    },
  );
  const { strategy, filters, createRetries, cpuShares } = options;
  const cluster = new ClassicCluster({ strategy, filters, createRetries, cpuShares }, { engines, clock, random, log });
  const server = createClassicServer(
    {
      version: PRODUCT_VERSION,
      addresses: options.addresses,
      isExperimental,
      isUnauthenticated: options.isUnauthenticated,
      isCorsEnabled: options.isCorsEnabled,
      isRefreshedOnNodeFilter: options.isRefreshedOnNodeFilter,
      ...(refreshedNameFilter === undefined ? {} : { refreshedNameFilter }),
      ...(tls === undefined ? {} : { tls }),
      ...(replication === undefined ? {} : { advertise: replication.advertise }),
    },
    { cluster, events: engines, clock, log, ...(isDebug ? { debugPages: debugPages(engines, clock) } : {}) },
  );
  const serve = async (signal: AbortSignal): Promise<void> => {
    const told = server.listening.then(
      () =>
        log.info({ tls: tls !== undefined }, `Listening for HTTP on ${options.addresses.map(addressText).join(', ')}`),
      () => undefined,
    );
    await server.run(signal);
    await told;
  };
  const onLeader = (address: string | undefined): void => server.onLeader(address);
  return { engines, watchdog: cluster.watchdog, server: { run: serve }, onLeader };
}

function addressText(address: HttpAddress): string {
  switch (address.kind) {
    case 'tcp':
      return `tcp://${address.host.includes(':') ? `[${address.host}]` : address.host}:${address.port}`;
    case 'unix':
      return `unix://${address.path}`;
    case 'inherited':
      return 'fd://';
  }
}

function debugPages(engines: EngineSet, clock: Clock): DebugPages {
  return new DebugPages({
    commandLine: () => process.argv.slice(2).map(withoutToken),
    process: () => ({ memory: process.memoryUsage(), uptimeSeconds: process.uptime() }),
    state: () => ({
      engines: engines.all.map(({ view }) => ({ addr: view.addr, name: view.name, state: view.state })),
    }),
    profile: (durationMs, signal) => cpuProfile(sleep(clock, durationMs, signal)),
  });
}
