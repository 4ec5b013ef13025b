import {
  create,
  ProxySettingsSchema,
  ProxyStateSchema,
  type ProxySettings,
  type ProxyState,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { resourceKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';

/** Of its service and its network. */
export const PROXY_NAME = 'swarm-proxy';

/** What users may set. */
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

export const PROXY_KIND = { name: 'com.swarmkit.proxy', description: 'the settings and the state of the proxy' };

const SETTINGS = resourceKind(PROXY_KIND, ProxySettingsSchema, () => 'settings');
const STATE = resourceKind(PROXY_KIND, ProxyStateSchema, () => 'state');

export const PROXY_STATE_NAME = STATE.nameFor('state');
export const putState = STATE.put;

/** The settings, while the proxy is enabled. */
export function enabledProxy(tx: ReadTransaction): ProxySettings | undefined {
  const settings = storedSettings(tx);
  return settings && tx.get('service', settings.serviceId) && settings;
}

/** They outlast the proxy, so that it comes back as it was. */
export function storedSettings(tx: ReadTransaction): ProxySettings | undefined {
  const stored = SETTINGS.get(tx, 'settings');
  if (stored === undefined || stored.protectedServiceId === '') return stored;
  // If both ids are stored, an older leader has enabled the proxy again.
  return stored.serviceId === ''
    ? { ...stored, serviceId: stored.protectedServiceId }
    : { ...stored, protectedServiceId: '' };
}

export function putSettings(tx: WriteTransaction, random: Random, settings: ProxySettings): void {
  const hidden = settings.protectedServiceId !== '' && { serviceId: '', protectedServiceId: settings.serviceId };
  SETTINGS.put(tx, random, { ...settings, ...hidden });
}

export function proxyState(tx: ReadTransaction): ProxyState {
  return STATE.get(tx, 'state') ?? create(ProxyStateSchema);
}
