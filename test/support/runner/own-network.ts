import { ForksPoolWorker, type PoolOptions, type PoolRunnerInitializer } from 'vitest/node';

import { IdleProcessors } from './idle-processors.js';
import { OWN_NETWORK } from './scratch.js';

/** Number of test files at the same time while processors are idle, and otherwise. */
export const FILES_MAX = 7;
const FILES = 4;

/**
 * Runs test files in network namespaces of their own, which only have a loopback interface. So ports, bridges and
 * firewall rules of parallel files do not collide. Each file starts with an empty one: see `clean-network.ts`.
 */
export const ownNetwork: PoolRunnerInitializer = {
  name: 'own-network',
  createPoolWorker: (options) => new OwnNetworkWorker(options),
};

const UNSHARE = '/usr/bin/unshare';
/** Enables forwarding, as on every machine with an engine. Engines warn without it. */
const SET_UP = `ip link set lo up && echo 1 > /proc/sys/net/ipv4/ip_forward && export ${OWN_NETWORK}=1`;

const processors = new IdleProcessors(FILES);

type Request = Parameters<ForksPoolWorker['send']>[0];

class OwnNetworkWorker extends ForksPoolWorker {
  override readonly name = ownNetwork.name;
  #state: 'idle' | 'running' | 'stopping' = 'idle';

  constructor(options: PoolOptions) {
    const enter = ['--net', 'sh', '-c', `${SET_UP} && exec "$0" "$@"`, process.execPath];
    super({ ...options, execArgv: [...enter, ...options.execArgv] });
  }

  /** `fork` starts `process.execPath`, and a subclass cannot pass it another program. */
  override async start(): Promise<void> {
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
