import { invalid, type Clock, type Disk, type Logger, type Random } from '../../base/index.js';
import { readCertificates, readKeyPair, type NamedFile } from '../../ca/tls-files.js';
import { joinKeys, type DiscoveryUrl, type Hub, type StoreKind } from './discovery-url.js';
import { FileAddresses, NodesDiscovery } from './fixed-addresses.js';
import { PolledDiscovery } from './polled-discovery.js';
import { SharedList } from './shared-list.js';
import { StoreDiscovery } from './store-discovery.js';
import { ConsulStore } from './stores/consul-store.js';
import { EtcdStore } from './stores/etcd-store.js';
import type { Dial, HttpService, KeyStore, StoreLock } from './stores/types.js';
import { ZooKeeperStore } from './stores/zookeeper/zookeeper-store.js';
import { TokenAddresses } from './token-addresses.js';
import type { Discovery } from './types.js';

/** PEM certificates for connections to a store or a hub. */
export interface ClientTls {
  readonly ca: string;
  readonly cert?: string;
  readonly key?: string;
}

/** Opens connections to other servers. */
export interface Connector {
  /** @param urls `http://host:port` or `https://host:port` of equivalent servers; the first that responds is used. */
  http(
    urls: readonly string[],
    options: { readonly tls?: ClientTls; readonly headers?: Readonly<Record<string, string>> },
  ): HttpService;
  dial(tls: ClientTls | undefined): Dial;
}

/** The user's settings for discovery. */
export interface DiscoveryOptions {
  /** How often files and hubs are read, and the maximum time between two reads of a store. At least one second. */
  readonly heartbeatMs: number;
  /** How long an engine's registration is valid without being renewed. */
  readonly ttlMs: number;
  /** How long a ZooKeeper session survives without a connection; its servers have limits of their own. */
  readonly sessionMs: number;
  /** `kv.path`, `kv.cacertfile`, `kv.certfile`, `kv.keyfile`, `token.cacertfile`; others are ignored. */
  readonly settings: ReadonlyMap<string, string>;
  /** For Consul servers with access control. */
  readonly consulToken?: string;
}

export interface DiscoveryDeps {
  readonly connector: Connector;
  readonly disk: Pick<Disk, 'readFile'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** Discovery with its connections, until closed. */
export interface OpenDiscovery {
  readonly discovery: Discovery;
  /** The lock that elects the leader among several managers; undefined without a store. */
  readonly leaderLock: ((address: string, ttlMs: number) => StoreLock) | undefined;
  /** The engines that are out of service, shared by all managers; undefined without a store. */
  readonly outOfService: SharedList | undefined;
  close(): Promise<void>;
}

const DEFAULT_DIRECTORY = 'docker/swarm/nodes';
const LEADER_KEY = 'docker/swarm/leader';
const OUT_OF_SERVICE_DIRECTORY = 'docker/swarm/out-of-service';

/** @throws SwarmError naming the setting that is wrong. */
export async function openDiscovery(
  url: DiscoveryUrl,
  options: DiscoveryOptions,
  deps: DiscoveryDeps,
): Promise<OpenDiscovery> {
  const { heartbeatMs, ttlMs, settings } = options;
  const polling = { periodMs: heartbeatMs };
  switch (url.kind) {
    case 'nodes':
      return withoutStore(new NodesDiscovery(url.addresses));
    case 'file':
      return withoutStore(new PolledDiscovery(new FileAddresses(url.path, deps.disk), polling, deps));
    case 'token': {
      const { hub, token } = url;
      const source = new TokenAddresses({ path: hub.path, token, ttlMs }, await hubService(hub, settings, deps));
      return withoutStore(new PolledDiscovery(source, polling, deps));
    }
    case 'store': {
      const store = await openStore(url.store, url.servers, options, deps);
      const directory = joinKeys(url.prefix, settings.get('kv.path') ?? DEFAULT_DIRECTORY);
      return {
        discovery: new StoreDiscovery({ directory, heartbeatMs, ttlMs }, { store, clock: deps.clock }),
        leaderLock: (address, lockTtlMs) => store.lock(joinKeys(url.prefix, LEADER_KEY), address, lockTtlMs),
        outOfService: new SharedList(joinKeys(url.prefix, OUT_OF_SERVICE_DIRECTORY), { ...deps, store }),
        close: () => store.close(),
      };
    }
  }
}

/** Connects to a token server: with TLS, or also without it if the server is on this machine. */
export async function hubService(
  { host }: Hub,
  settings: ReadonlyMap<string, string>,
  { connector, disk }: Pick<DiscoveryDeps, 'connector' | 'disk'>,
): Promise<HttpService> {
  const file = settings.get('token.cacertfile');
  const tls =
    file === undefined ? {} : { tls: { ca: await readCertificates(fileOf('token.cacertfile', settings), disk) } };
  const urls = [
    `https://${host}`,
    ...(isLoopback(host.replace(/:\d+$/, '')) && file === undefined ? [`http://${host}`] : []),
  ];
  return connector.http(urls, tls);
}

/** Whether a host always refers to this machine. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|\[?::1\]?)$/i.test(host);
}

function withoutStore(discovery: Discovery): OpenDiscovery {
  return { discovery, leaderLock: undefined, outOfService: undefined, close: () => Promise.resolve() };
}

async function openStore(
  kind: StoreKind,
  servers: readonly string[],
  { settings, sessionMs, consulToken }: DiscoveryOptions,
  deps: DiscoveryDeps,
): Promise<KeyStore> {
  const tls = await storeTls(settings, deps.disk);
  const urls = servers.map((server) => `${tls === undefined ? 'http' : 'https'}://${server}`);
  const secured = tls === undefined ? {} : { tls };
  switch (kind) {
    case 'consul': {
      const headers = consulToken === undefined ? {} : { headers: { 'X-Consul-Token': consulToken } };
      return new ConsulStore(deps.connector.http(urls, { ...secured, ...headers }));
    }
    case 'etcd':
      return new EtcdStore(deps.connector.http(urls, secured));
    case 'zk':
      return new ZooKeeperStore({ servers, timeoutMs: sessionMs }, { ...deps, dial: deps.connector.dial(tls) });
  }
}

async function storeTls(
  settings: ReadonlyMap<string, string>,
  disk: Pick<Disk, 'readFile'>,
): Promise<Required<ClientTls> | undefined> {
  const names = ['kv.cacertfile', 'kv.certfile', 'kv.keyfile'] as const;
  const missing = names.filter((name) => (settings.get(name) ?? '') === '');
  if (missing.length === names.length) return undefined;
  if (missing.length > 0) {
    throw invalid(
      `--discovery-opt: TLS needs ${names.join(', ')}, and ${missing.join(' and ')} ${missing.length === 1 ? 'is' : 'are'} missing`,
    );
  }
  return {
    ca: await readCertificates(fileOf('kv.cacertfile', settings), disk),
    ...(await readKeyPair(fileOf('kv.certfile', settings), fileOf('kv.keyfile', settings), disk)),
  };
}

function fileOf(setting: string, settings: ReadonlyMap<string, string>): NamedFile {
  return { flag: `--discovery-opt ${setting}`, path: settings.get(setting) ?? '' };
}
