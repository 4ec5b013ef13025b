import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

import { stopAtEnd } from './child.js';
import { NetworkNamespace } from './network-namespace.js';

/**
 * Runs a script in its own process and network, so that the bridge of its hosts is not in this machine's network.
 * Returns the messages that it has sent, even if it fails.
 */
export async function runApart<T>(script: URL, given: readonly string[] = [], timeoutMs = 0): Promise<readonly T[]> {
  await using namespace = await NetworkNamespace.create();
  if (namespace.name === undefined && process.getuid?.() === 0) {
    throw new Error('cannot create a network namespace: needs ip, nsenter and the capability SYS_ADMIN');
  }
  const [program, ...args] = namespace.command([process.execPath, fileURLToPath(script), ...given]);
  const child = spawn(program, args, {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    serialization: 'advanced',
    timeout: timeoutMs,
  });
  stopAtEnd(child);
  const messages: T[] = [];
  child.on('message', (message) => messages.push(message as T));
  await once(child, 'close');
  if (child.killed) process.stderr.write('stopped before it had finished\n');
  if (child.exitCode !== 0) process.exitCode = 1;
  return messages;
}
