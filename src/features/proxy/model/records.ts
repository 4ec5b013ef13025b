import {
  create,
  ProxySettingsSchema,
  ProxyStateSchema,
  type ProxySettings,
  type ProxyState,
} from '../../../api/index.js';
import { resourceKind, type ReadTransaction } from '../../../store/index.js';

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
export const putSettings = SETTINGS.put;
export const putState = STATE.put;

/** The proxy's settings, or undefined unless the proxy is enabled. */
export function enabledProxy(tx: ReadTransaction): ProxySettings | undefined {
  const settings = storedSettings(tx);
  return settings && tx.get('service', settings.serviceId) && settings;
}

/** The proxy's settings, even while it is disabled. They are kept so that `proxy enable` brings it back as it was. */
export function storedSettings(tx: ReadTransaction): ProxySettings | undefined {
  return SETTINGS.get(tx, 'settings');
}

/**
 * Which service holds each route, which nodes' proxies lack the current routes, and which backends refuse connections.
 */
export function proxyState(tx: ReadTransaction): ProxyState {
  return STATE.get(tx, 'state') ?? create(ProxyStateSchema);
}
