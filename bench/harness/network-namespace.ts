import { execFile, execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';

const execute = promisify(execFile);

/** Directory where `ip netns` stores its namespaces. */
const DIRECTORY = '/run/netns';

/**
 * A separate network for managers and agents, so that their ports do not collide with others on this machine. Without
 * root permissions, everything uses the machine's loopback interface.
 */
export class NetworkNamespace implements AsyncDisposable {
  readonly #onExit = (): void => {
    if (this.name !== undefined) execFileSync('ip', ['netns', 'del', this.name]);
  };

  private constructor(readonly name: string | undefined) {
    process.on('exit', this.#onExit);
  }

  static async create(): Promise<NetworkNamespace> {
    if (process.getuid?.() !== 0 || !existsSync('/usr/bin/nsenter')) return new NetworkNamespace(undefined);
    const name = `swarm-bench-${process.pid}`;
    try {
      await execute('ip', ['netns', 'add', name]);
      await execute('ip', ['-n', name, 'link', 'set', 'lo', 'up']);
      return new NetworkNamespace(name);
    } catch {
      return new NetworkNamespace(undefined);
    }
  }

  /** Wraps a command so that it runs in the namespace, as the same process. */
  command(command: readonly [string, ...string[]]): [string, ...string[]] {
    // `ip netns exec` would hide the control groups, which dockerd needs.
    return this.name === undefined ? [...command] : ['nsenter', `--net=${DIRECTORY}/${this.name}`, ...command];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    process.off('exit', this.#onExit);
    if (this.name !== undefined) await execute('ip', ['netns', 'del', this.name]);
  }
}
