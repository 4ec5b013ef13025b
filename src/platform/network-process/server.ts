import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

import { canceled, LinkedController, type Logger } from '../../base/index.js';
import { GOSSIP_PORT } from '../../gossip/index.js';
import { NetworkDaemon } from '../../overlay/index.js';
import { AesGcm } from '../crypto/cipher.js';
import { SystemClock } from '../clock.js';
import { lockDirectory } from '../storage/disk-lock.js';
import { GossipNetwork, LinuxMachine } from '../network/index.js';
import { servePlugin } from '../engine/plugin-server.js';
import { CryptoRandom } from '../random.js';
import { Channel } from './channel.js';
import { driverAnswers } from './driver.js';
import { OwnerLink } from './owner-link.js';
import { driverName, processFiles, serviceOf, type Owner, type OwnerCalls, type ProcessCalls } from './protocol.js';
import { SavedState } from './saved-state.js';

/** Time for the calls and look-ups that a retiring process has begun. */
const LAST_ANSWERS_MS = 2_000;

/** The network process. It takes the place of the one before it. */
export class NetworkServer {
  readonly #files = processFiles();
  readonly #owner: Owner;
  readonly #link: OwnerLink;
  readonly #life: LinkedController;
  /** Resolves when a successor can start. */
  readonly #released = Promise.withResolvers<void>();
  /** Resolves when the caller that has ended this process no longer needs it. */
  #dismissed: Promise<unknown> = Promise.resolve();
  #isCleared = false;
  readonly #signal: AbortSignal;

  constructor(owner: Owner, signal: AbortSignal) {
    this.#owner = owner;
    this.#link = new OwnerLink(owner);
    this.#signal = signal;
    this.#life = new LinkedController(signal);
  }

  /** Runs until the signal aborts, the networks are cleared, or a successor has taken over. */
  async run(onListening: () => void): Promise<void> {
    const { directory, socket, state } = this.#files;
    const { stateDir } = this.#owner;
    const { log } = this.#link;
    const predecessor = await Channel.to<ProcessCalls>(socket, {});
    await predecessor?.call('retire');
    const lock = lockDirectory(directory);
    const machine = new LinuxMachine(log);
    const daemon = createDaemon(machine, new SavedState(state, stateDir, log), log);
    const running = daemon.run(this.#life.signal);
    const dismiss = (): void => predecessor?.close();
    daemon.untilServing().then(dismiss, dismiss);
    const driver = await servePlugin(driverName(stateDir), driverAnswers(daemon));
    const control = createServer((connection) => {
      const channel: Channel<OwnerCalls> = new Channel(
        connection,
        this.#calls(daemon, driver, () => channel),
      );
    });
    rmSync(socket, { force: true });
    await once(control.listen(socket), 'listening');
    onListening();
    await running;
    for (const server of [driver, control]) server.close();
    machine.release();
    if (this.#isCleared) rmSync(directory, { recursive: true, force: true });
    else this.#link.close();
    await lock.release();
    this.#released.resolve();
    await this.#dismissed;
    machine.close();
    if (!this.#isCleared) await machine.relays.drain(this.#signal);
  }

  #calls(daemon: NetworkDaemon, driver: Server, caller: () => Channel<OwnerCalls>): ProcessCalls {
    return {
      ...serviceOf((name, args: never[]) => (daemon[name] as (...all: never[]) => Promise<unknown>)(...args)),
      attach: (owner) => {
        const isAttached = this.#link.attach(caller(), owner);
        if (isAttached) void caller().closed.then(() => daemon.onSwarmdGone());
        return isAttached;
      },
      clear: async () => {
        this.#isCleared = true;
        this.#dismissed = caller().closed;
        await daemon.clear();
        await this.#released.promise;
      },
      ping: () => undefined,
      retire: async () => {
        // The engine repeats a call that finds nobody, but not one that fails.
        await Promise.race([once(driver.close(), 'close'), delay(LAST_ANSWERS_MS)]);
        this.#dismissed = caller().closed.then(() => delay(LAST_ANSWERS_MS));
        this.#life.abort(canceled('the network process'));
        return this.#released.promise;
      },
    };
  }
}

function createDaemon(machine: LinuxMachine, state: SavedState, log: Logger): NetworkDaemon {
  return new NetworkDaemon(state.read(), {
    machine,
    log,
    clock: new SystemClock(),
    random: new CryptoRandom(),
    cipher: new AesGcm(),
    transport: (version) => new GossipNetwork(GOSSIP_PORT, version, log),
    openSocket: machine.openSocket,
    checkWays: (ends) => machine.ways.check(ends),
    save: (saved) => state.write(saved),
  });
}
