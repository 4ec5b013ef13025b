import {
  create,
  ProxySettingsSchema,
  ProxyStateSchema,
  type ProxySettings,
  type ProxyState,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { resourceKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';

/** The name of the proxy's service and of its network. */
export const PROXY_NAME = 'swarm-proxy';

/** The proxy's settings that users may change, with their defaults. */
export const DEFAULT_SETTINGS = {
  email: '',
  acmeDirectory: 'https://acme-v02.api.letsencrypt.org/directory',
  acmeRoot: '',
  trustedProxies: [],
  proxyProtocol: [],
  subnet: '',
  constraints: [],
  image: 'traefik:v3.7',
  httpPort: 80,
  httpsPort: 443,
};

/** The kind of resource for the proxy's two records: its settings and its state. */
export const PROXY_KIND = { name: 'com.swarmkit.proxy', description: 'the settings and the state of the proxy' };

const SETTINGS = resourceKind(PROXY_KIND, ProxySettingsSchema, () => 'settings');
const STATE = resourceKind(PROXY_KIND, ProxyStateSchema, () => 'state');

export const PROXY_STATE_NAME = STATE.nameFor('state');
export const putState = STATE.put;

/** The proxy's settings, or undefined unless the proxy is enabled. */
export function enabledProxy(tx: ReadTransaction): ProxySettings | undefined {
  const settings = storedSettings(tx);
  return settings && tx.get('service', settings.serviceId) && settings;
}

/** The proxy's settings, even while it is disabled. They are kept so that `proxy enable` brings it back as it was. */
export function storedSettings(tx: ReadTransaction): ProxySettings | undefined {
  const stored = SETTINGS.get(tx, 'settings');
  if (stored === undefined || stored.protectedServiceId === '') return stored;
  // While the proxy is hidden from older leaders (see `putSettings`), only `protectedServiceId` is stored. If
  // `serviceId` is stored too, an older leader has enabled the proxy again since, and its id counts.
  return stored.serviceId === ''
    ? { ...stored, serviceId: stored.protectedServiceId }
    : { ...stored, protectedServiceId: '' };
}

/**
 * Stores the proxy's settings. While a site has basic auth, the id of the proxy's service is stored in
 * `protectedServiceId` instead of `serviceId`. An older leader then sees no proxy, and so cannot send routes that lack
 * the password.
 */
export function putSettings(tx: WriteTransaction, random: Random, settings: ProxySettings): void {
  const isProtected = settings.protectedServiceId !== '';
  const stored = isProtected ? { ...settings, serviceId: '', protectedServiceId: settings.serviceId } : settings;
  SETTINGS.put(tx, random, stored);
}

/**
 * Which service holds each route, which nodes' proxies lack the current routes, and which backends refuse connections.
 */
export function proxyState(tx: ReadTransaction): ProxyState {
  return STATE.get(tx, 'state') ?? create(ProxyStateSchema);
}
