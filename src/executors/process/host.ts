import { readFile } from 'node:fs/promises';
import { arch, cpus, hostname, totalmem } from 'node:os';

import { create, NodeDescriptionSchema } from '../../api/index.js';
import type { NodeDescription } from '../../api/index.js';
import { resolveAccount, type Account } from '../../platform/system/accounts.js';
import type { ProcessExecutorOptions } from './options.js';

/** Architectures as the kernel names them and engines report them, by Node's names. */
const ARCHITECTURES: Readonly<Record<string, string>> = {
  x64: 'x86_64',
  arm64: 'aarch64',
  arm: 'armv7l',
  ia32: 'i686',
};

/** The plugins that this executor reports, sorted by type and name as engines do. */
const PLUGINS = [
  { type: 'Log', name: 'json-file' },
  { type: 'Network', name: 'host' },
  { type: 'Volume', name: 'local' },
];

export function hostnameOf(options: Pick<ProcessExecutorOptions, 'hostname'>): string {
  return options.hostname ?? hostname();
}

export function describeHost(options: ProcessExecutorOptions): NodeDescription {
  return create(NodeDescriptionSchema, {
    hostname: hostnameOf(options),
    platform: { architecture: ARCHITECTURES[arch()] ?? arch(), os: 'linux' },
    resources: {
      nanoCpus: BigInt(cpus().length) * 1_000_000_000n,
      memoryBytes: BigInt(totalmem()),
      generic: [...(options.genericResources ?? [])],
    },
    engine: { engineVersion: options.engineVersion, labels: { ...options.labels }, plugins: PLUGINS },
  });
}

/** The account for `user` and `groups`, from this machine's files. */
export async function hostAccount(user: string, groups: readonly string[]): Promise<Account> {
  const [passwd, group] = await Promise.all([readFile('/etc/passwd', 'utf8'), readFile('/etc/group', 'utf8')]);
  return resolveAccount(user, groups, { passwd, group });
}
