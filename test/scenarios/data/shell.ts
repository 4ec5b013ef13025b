import { Control } from '../../../src/api/index.js';
import type { Random } from '../../../src/base/index.js';
import { runSwarmctl } from '../../../src/cli/swarmctl/commands.js';
import { acceptingLosses } from '../../../src/cli/swarmctl/losses.test-helper.js';
import type { World } from '../../../src/cli/swarmctl/program.js';
import { FakeTerminal, UNWRAPPED } from '../../../src/cli/swarmctl/terminal.test-helper.js';
import { translatorEngine } from '../../../src/client/stack-file/translator-engine.js';
import type { Router } from '../../../src/engine-api/index.js';
import type { DockerCommand } from '../../../src/features/compose/client/docker-command.js';
import type { ImageSource } from '../../../src/features/images/client/image-source.js';
import { createClient, type RpcChannel } from '../../../src/rpc/index.js';
import { SIM_BACKUP_CRYPTO } from '../../../src/sim/backup-crypto.js';
import { SimDisk, type SimClock } from '../../../src/sim/index.js';
import type { Running } from '../careless/stage.js';
import type { Judge } from '../judge/judge.js';
import { runDocker } from './docker.js';

// swarmctl loads this on demand, and virtual time would not wait for that.
import '../../../src/cli/swarmctl/stack/deploy.js';

/** Timeout of a command, in virtual time. */
const COMMAND_MS_MAX = 3_600_000;

/** The swarm as a shell sees it. */
export interface ShellWorld {
  readonly clock: SimClock;
  /** A new connection to the leader. */
  channel(): RpcChannel;
  pass(ms: number): Promise<void>;
}

/** The real swarmctl and the real Engine API, which reach whoever leads. */
export class Shell {
  readonly api: Pick<Router, 'handle'>;
  /** Learns which losses the commands ask for. */
  judge: Judge | undefined;
  #leader: RpcChannel | undefined;

  readonly #channel: RpcChannel = {
    unary: (...call) => this.#connect().unary(...call),
    serverStream: (...call) => this.#connect().serverStream(...call),
    clientStream: (...call) => this.#connect().clientStream(...call),
    bidiStream: (...call) => this.#connect().bidiStream(...call),
    close: () => undefined,
  };

  constructor(
    private readonly world: ShellWorld,
    private readonly random: Random,
    private readonly tools: DockerCommand & ImageSource,
    /** The files that commands can read, by path. */
    readonly files = new Map<string, string | Uint8Array>(),
  ) {
    const deps = { clock: world.clock, random, version: '' };
    this.api = translatorEngine(createClient(Control, this.#channel), deps);
  }

  /** Ends the calls to a leader that steps down. */
  disconnect(): void {
    this.#leader?.close();
    this.#leader = undefined;
  }

  /** @param changes replace parts of the command's surroundings. */
  swarmctl(args: readonly string[], changes: Partial<World> & { readonly terminal?: FakeTerminal } = {}): Running {
    const { terminal = new FakeTerminal() } = changes;
    const interruption = new AbortController();
    terminal.write = (data) => terminal.writeError(data);
    Object.assign(terminal, { files: this.files });
    let isOver = false;
    const surroundings = { ...this.#surroundings(terminal, interruption.signal), ...changes };
    const attempt = async (given: readonly string[]): Promise<number> => {
      terminal.err = '';
      terminal.losses.length = 0;
      terminal.lossShown = (loss) => {
        terminal.losses.push(loss);
        this.judge?.hearIfAskedFor(loss, given);
      };
      const exitCode = await runSwarmctl(given, surroundings);
      this.judge?.commandEnded(terminal.losses, exitCode === 0);
      return exitCode;
    };
    const refusalOf = (exitCode: number) => (exitCode === 0 ? undefined : terminal.err);
    const code = acceptingLosses(args, attempt, refusalOf).finally(() => (isOver = true));
    return {
      get text() {
        return terminal.err;
      },
      losses: terminal.losses,
      get isOver() {
        return isOver;
      },
      interrupt: async () => interruption.abort(new Error('interrupted')),
      end: async () => {
        await this.world.clock.runUntil(() => isOver, COMMAND_MS_MAX);
        await this.world.pass(0);
        return { code: await code, text: terminal.err };
      },
    };
  }

  #connect(): RpcChannel {
    return (this.#leader ??= this.world.channel());
  }

  #surroundings(terminal: FakeTerminal, signal: AbortSignal): World {
    const { tools } = this;
    const absent = (): never => {
      throw new Error('the simulator has no contexts and no browser');
    };
    return {
      version: '',
      environment: UNWRAPPED,
      terminal,
      clock: this.world.clock,
      signal,
      files: { disk: new SimDisk(), random: this.random, crypto: SIM_BACKUP_CRYPTO, absolute: (path) => path },
      describeClient: async () => ({ account: 'ann@laptop', commit: '' }),
      dial: () => this.#channel,
      socketProblem: async () => undefined,
      openDocker: async () => tools,
      openEngine: () => tools,
      docker: (api, args, _signal, input) => runDocker(api, args, input),
      web: { openDashboard: absent },
      dialContext: absent,
    };
  }
}
