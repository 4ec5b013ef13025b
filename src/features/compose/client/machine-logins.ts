import { join } from 'node:path';
import { parseImageReference } from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { askHelper } from '../../logins/manager/index.js';
import {
  registryAuthOf,
  registryServer,
  TOKEN_USERNAME,
  type CredentialHelpers,
  type RegistryCredentials,
} from '../../logins/model/index.js';
import type { Named } from '../model/project.js';
import type { Environment } from './docker-command.js';

/** The size limit for reading the docker command's config.json. Real files are far smaller. */
const SETTINGS_BYTES_MAX = 2 ** 22;

/** The `X-Registry-Auth` header that the docker command sends for a registry without a login: `{}` in base64. */
const NO_LOGIN = 'e30=';

/** The docker command's config.json. */
interface DockerSettings {
  readonly auths?: Named<Partial<Record<'auth' | 'username' | 'password' | 'identitytoken', string>>>;
  readonly credsStore?: string;
  readonly credHelpers?: Named<string>;
}

interface LoginDeps extends Pick<Connection, 'clock' | 'signal'> {
  readonly environment: Environment;
  /** Reads a file of this machine. Returns undefined if there is no such file. */
  readonly read: (path: string, bytesMax: number) => Promise<Uint8Array | undefined> | undefined;
  readonly credentialHelpers?: CredentialHelpers;
}

/**
 * Reads the registry logins of this machine's docker command, for `--with-registry-auth`. Returns a function that gives
 * the `X-Registry-Auth` header for an image.
 */
export async function machineLogins(deps: LoginDeps): Promise<(image: string) => Promise<string>> {
  const { DOCKER_CONFIG, HOME, USERPROFILE, DOCKER_AUTH_CONFIG = '' } = deps.environment;
  const path = join(DOCKER_CONFIG || join(HOME ?? USERPROFILE ?? '', '.docker'), 'config.json');
  const settings = parsed(new TextDecoder().decode(await deps.read(path, SETTINGS_BYTES_MAX)), path);
  const ofVariable = parsed(DOCKER_AUTH_CONFIG, 'DOCKER_AUTH_CONFIG');
  const find = async (prefix: string): Promise<RegistryCredentials | undefined> => {
    const server = registryServer(prefix);
    const helper = settings.credHelpers?.[server] ?? settings.credsStore;
    const stored = storedIn(ofVariable, server) ?? (helper ? undefined : storedIn(settings, server));
    if (stored !== undefined || !helper) return stored;
    const { credentials, error, hasNone } = await askHelper({ helper, prefix }, deps, deps.signal);
    if (credentials !== undefined || hasNone === true) return credentials;
    throw refusal(
      `--with-registry-auth: ${error}: correct that, or let the swarm keep the login with swarmctl registry login`,
    );
  };
  const found = new Map<string, Promise<RegistryCredentials | undefined>>();
  return async (image) => {
    const { domain } = parseImageReference(image);
    if (!found.has(domain)) found.set(domain, find(domain));
    const credentials = await found.get(domain);
    return credentials === undefined ? NO_LOGIN : registryAuthOf(credentials, image);
  };
}

function parsed(text: string, source: string): DockerSettings {
  try {
    return { ...(JSON.parse(text.trim() || '{}') as DockerSettings) };
  } catch {
    throw refusal(`--with-registry-auth: ${source} is not JSON: correct it, or remove it and run docker login`);
  }
}

/** Finds the login for a registry under `auths`. The key is the registry's host, or a URL in old entries. */
function storedIn({ auths = {} }: DockerSettings, server: string): RegistryCredentials | undefined {
  const hostOf = (name: string): string | undefined => name.replace(/^https?:\/\//, '').split('/')[0];
  const entry = auths[server] ?? Object.entries(auths).find(([name]) => hostOf(name) === server)?.[1];
  if (entry?.identitytoken) return { username: TOKEN_USERNAME, password: entry.identitytoken };
  const [, username = entry?.username, password = entry?.password ?? ''] =
    /^(.*?):(.*)$/s.exec(Buffer.from(entry?.auth ?? '', 'base64').toString()) ?? [];
  return username ? { username, password } : undefined;
}
