import {
  create,
  ProxySettingsSchema,
  ProxyStateSchema,
  recordKind,
  type ProxySettings,
  type ProxyState,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { by, putResource, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';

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

export const PROXY_STATE_NAME = `${PROXY_KIND.name}/state`;
const SETTINGS_NAME = `${PROXY_KIND.name}/settings`;
const SETTINGS = recordKind(PROXY_KIND.name, ProxySettingsSchema, () => ({ name: SETTINGS_NAME }));
const STATE = recordKind(PROXY_KIND.name, ProxyStateSchema, () => ({ name: PROXY_STATE_NAME }));

/** The settings, while the proxy is enabled. */
export function enabledProxy(tx: ReadTransaction): ProxySettings | undefined {
  const settings = storedSettings(tx);
  return settings && tx.get('service', settings.serviceId) && settings;
}

/** They outlast the proxy, so that it comes back as it was. */
export function storedSettings(tx: ReadTransaction): ProxySettings | undefined {
  const [resource] = tx.find('resource', by.name(SETTINGS_NAME));
  const stored = resource && SETTINGS.recordIn(resource);
  if (stored === undefined || stored.protectedServiceId === '') return stored;
  // If both ids are stored, an older leader has enabled the proxy again.
  return stored.serviceId === ''
    ? { ...stored, serviceId: stored.protectedServiceId }
    : { ...stored, protectedServiceId: '' };
}

export function putSettings(tx: WriteTransaction, random: Random, settings: ProxySettings): void {
  const hidden = settings.protectedServiceId !== '' && { serviceId: '', protectedServiceId: settings.serviceId };
  putResource(tx, random, PROXY_KIND, SETTINGS.resourceOf({ ...settings, ...hidden }));
}

export function proxyState(tx: ReadTransaction): ProxyState {
  const [resource] = tx.find('resource', by.name(PROXY_STATE_NAME));
  return (resource && STATE.recordIn(resource)) ?? create(ProxyStateSchema);
}

export function putState(tx: WriteTransaction, random: Random, state: ProxyState): void {
  putResource(tx, random, PROXY_KIND, STATE.resourceOf(state));
}
