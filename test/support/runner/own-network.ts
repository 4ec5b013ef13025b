import { execFileSync } from 'node:child_process';

import { ForksPoolWorker, type PoolOptions, type PoolRunnerInitializer } from 'vitest/node';

import { PLUGIN_DIRECTORY } from '../../../src/platform/engine/plugin-server.js';
import { IdleProcessors } from './idle-processors.js';
import { OWN_NETWORK } from './scratch.js';

/** Number of test files at the same time while processors are idle, and otherwise. */
export const FILES_MAX = 7;
const FILES = 4;

/**
 * Runs test files in network namespaces of their own, which only have a loopback interface. So ports, bridges and
 * firewall rules of parallel files do not collide. They also get their own folder for the sockets of plugins, because an
 * engine waits for every dead socket that it finds there. Each file starts with both empty: see `clean-network.ts`.
 */
export const ownNetwork: PoolRunnerInitializer = {
  name: 'own-network',
  createPoolWorker: (options) => new OwnNetworkWorker(options),
};

const UNSHARE = '/usr/bin/unshare';
/** Enables forwarding, as on every machine with an engine. Engines warn without it. */
const SET_UP = `ip link set lo up && echo 1 > /proc/sys/net/ipv4/ip_forward && export ${OWN_NETWORK}=1`;

/** The new mount stays within the process's mount namespace. */
const OWN_PLUGINS = `mkdir -p ${PLUGIN_DIRECTORY} &&
  mount --make-slave "$(findmnt --noheadings --output TARGET --target ${PLUGIN_DIRECTORY} | tail -n 1)" &&
  mount -t tmpfs plugins ${PLUGIN_DIRECTORY}`;

/** As `ip netns add` does. Then all processes see the same named namespaces, and a later run can remove them. */
const SHARE_NAMESPACES = `mkdir -p /run/netns
mountpoint --quiet /run/netns || mount --rbind /run/netns /run/netns
mount --make-rshared /run/netns`;

const processors = new IdleProcessors(FILES);

type Request = Parameters<ForksPoolWorker['send']>[0];

class OwnNetworkWorker extends ForksPoolWorker {
  override readonly name = ownNetwork.name;
  #state: 'idle' | 'running' | 'stopping' = 'idle';

  constructor(options: PoolOptions) {
    const script = `${SET_UP} && ${OWN_PLUGINS} && exec "$0" "$@"`;
    const enter = ['--net', '--mount', '--propagation=unchanged', 'sh', '-c', script, process.execPath];
    super({ ...options, execArgv: [...enter, ...options.execArgv] });
  }

  /** `fork` starts `process.execPath`, and a subclass cannot pass it another program. */
  override async start(): Promise<void> {
    execFileSync('sh', ['-ec', SHARE_NAMESPACES]);
    const { execPath } = process;
    process.execPath = UNSHARE;
    const started = super.start();
    process.execPath = execPath;
    await started;
    this.on('message', ({ type }: { readonly type?: string }) => type === 'testfileFinished' && this.#end('idle'));
    this.on('exit', () => this.#end('stopping'));
  }

  /** Starts a test file once there is space for it. */
  override send(message: Request): void {
    if (message.type === 'stop' || message.type === 'cancel') this.#end('stopping');
    if (message.type !== 'run') return super.send(message);
    void processors.enter().then(() => {
      if (this.#state === 'stopping') return processors.leave();
      this.#state = 'running';
      super.send(message);
    });
  }

  #end(next: 'idle' | 'stopping'): void {
    if (this.#state === 'running') processors.leave();
    this.#state = next;
  }
}
