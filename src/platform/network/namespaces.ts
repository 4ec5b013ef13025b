import { existsSync, openSync, readdirSync, statSync, type Stats } from 'node:fs';

const NAMED = '/run/netns';

let own: Stats | undefined;
const ownNamespace = (): Stats => (own ??= statSync('/proc/self/ns/net'));

/** Identifies this machine among others that run in network namespaces of one kernel. */
export function ownNamespaceId(): number {
  return ownNamespace().ino;
}

let ownDescriptor: number | undefined;

/**
 * The path by which other programs find this machine's namespace. Our process id would not do: it stands for the
 * namespace of the main thread, which enters others for single system calls.
 */
export function ownNamespacePath(): string {
  ownDescriptor ??= openSync('/proc/self/ns/net', 'r');
  return `/proc/${process.pid}/fd/${ownDescriptor}`;
}

/** The number of the namespace at this path. Undefined if there is none, or only a left-over file. */
export function namespaceId(path: string): number | undefined {
  try {
    const found = statSync(path, { throwIfNoEntry: false });
    return found?.dev === ownNamespace().dev ? found.ino : undefined;
  } catch {
    return undefined;
  }
}

export function namespaceName(key: string): string {
  return `swarm-${ownNamespaceId()}-${key}`;
}

export function namespacePath(key: string): string {
  return `${NAMED}/${namespaceName(key)}`;
}

/** The keys of this machine's networks. */
export function namespaceKeys(): readonly string[] {
  const prefix = namespaceName('');
  const names = existsSync(NAMED) ? readdirSync(NAMED) : [];
  return names.filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length));
}
