import { homedir } from 'node:os';
import { join } from 'node:path';

import type { Disk } from '../base/index.js';
import { readCertificates, readKeyPair, type NamedFile } from '../ca/tls-files.js';
import { hostGroup, type EngineTls, type HttpAccess, type HttpAddress, type ServerTls } from '../platform/index.js';

/** Members of this group may use Docker's socket. */
const DEFAULT_GROUP = 'docker';

/** Flags that restrict access to the Engine API. Those for TLS are named as in dockerd. */
export interface AccessFlags {
  readonly engineApiGroup?: string;
  readonly tls?: boolean;
  readonly tlsverify?: boolean;
  readonly tlscacert?: string;
  readonly tlscert?: string;
  readonly tlskey?: string;
  /** Lets everybody use a TCP address that other machines can reach. */
  readonly unauthenticated?: boolean;
}

/** Directory with the TLS files for the engine, in the layout of `DOCKER_CERT_PATH`. */
export interface EngineTlsFlags {
  readonly engineCertPath?: string;
}

type Environment = Readonly<Record<string, string | undefined>>;

interface Deps {
  readonly disk: Pick<Disk, 'readFile'>;
  readonly environment: Environment;
}

/** Access rules for the Engine API at this address. */
export async function engineAccess(flags: AccessFlags, address: HttpAddress, deps: Deps): Promise<HttpAccess> {
  if (address.kind === 'unix') {
    const group = groupOf(flags.engineApiGroup);
    return group === undefined ? {} : { group };
  }
  const tls = await serverTls(flags, deps);
  return { refusesOpenPort: flags.unauthenticated !== true, ...(tls && { tls }) };
}

/** Certificates for the connection to an engine at `tcp://`; undefined without TLS. */
export async function engineTls({ engineCertPath }: EngineTlsFlags, deps: Deps): Promise<EngineTls | undefined> {
  const { DOCKER_TLS_VERIFY: isWanted = '' } = deps.environment;
  if (engineCertPath === undefined && isWanted === '') return undefined;
  const flag = engineCertPath === undefined ? 'DOCKER_CERT_PATH' : '--engine-cert-path';
  const directory = engineCertPath ?? defaultDirectory(deps.environment);
  const file = (name: string): NamedFile => ({ flag, path: join(directory, name) });
  return {
    ca: await readCertificates(file('ca.pem'), deps.disk),
    ...(await readKeyPair(file('cert.pem'), file('key.pem'), deps.disk)),
  };
}

/** The given group. Default: the group docker, if it exists and this user is root. */
function groupOf(given: string | undefined): number | undefined {
  if (given !== undefined) return hostGroup(given, '--engine-api-group');
  if (process.getuid?.() !== 0) return undefined;
  try {
    return hostGroup(DEFAULT_GROUP, '--engine-api-group');
  } catch {
    return undefined;
  }
}

async function serverTls(flags: AccessFlags, deps: Deps): Promise<ServerTls | undefined> {
  const { tls = false, tlsverify = false } = flags;
  if (!tls && !tlsverify) return undefined;
  const directory = defaultDirectory(deps.environment);
  const { tlscacert = join(directory, 'ca.pem') } = flags;
  const { tlscert = join(directory, 'cert.pem'), tlskey = join(directory, 'key.pem') } = flags;
  return {
    ...(await readKeyPair({ flag: '--tlscert', path: tlscert }, { flag: '--tlskey', path: tlskey }, deps.disk)),
    ...(tlsverify ? { ca: await readCertificates({ flag: '--tlscacert', path: tlscacert }, deps.disk) } : {}),
  };
}

/** Default directory for certificates in Docker's programs. */
function defaultDirectory({ DOCKER_CERT_PATH: directory = '' }: Environment): string {
  return directory === '' ? join(homedir(), '.docker') : directory;
}
