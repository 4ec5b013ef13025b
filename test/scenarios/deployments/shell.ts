import { runSwarmctl } from '../../../src/cli/swarmctl/commands.js';
import { Program, type World } from '../../../src/cli/swarmctl/program.js';
import type { Session } from '../../../src/cli/swarmctl/session.js';
import { followStack } from '../../../src/cli/swarmctl/stack/follow-stack.js';
import { showPlan } from '../../../src/cli/swarmctl/stack/show-plan.js';
import { submitAgreed } from '../../../src/cli/swarmctl/stack/submit.js';
import { FakeTerminal, UNWRAPPED } from '../../../src/cli/swarmctl/terminal.test-helper.js';
import { planDeployment } from '../../../src/features/deployments/client/index.js';
import { newOrder } from '../../../src/features/deployments/client/submit.js';
import { SIM_BACKUP_CRYPTO } from '../../../src/sim/backup-crypto.js';
import { SimDisk } from '../../../src/sim/index.js';
import { STACK } from '../mistakes/apps.js';
import type { Dice } from '../mistakes/dice.js';
import type { Swarm } from '../mistakes/swarm.js';
import type { Log } from './checks.js';
import { lineTo } from './line.js';
import { declare, type StackFile, type Style } from './stack-file.js';

/** Ann has the socket, and the other has the role deploy. */
export type UserName = 'ann' | 'ci';

export interface Deploy {
  readonly file: StackFile;
  readonly prune: boolean;
  readonly takeOver: boolean;
  readonly timeout?: string | undefined;
}

/** One run of swarmctl. */
export interface Command {
  /** Such as `ann#3`. The record of its deployment has it as the account. */
  readonly name: string;
  readonly user: UserName;
  readonly line: string;
  readonly deploy: Deploy | undefined;
  readonly terminal: FakeTerminal;
  readonly interrupt: () => void;
  readonly startMs: number;
  /** Infinity while it runs. */
  endMs: number;
  exitCode: number | undefined;
}

/** Runs the real client in the background. */
export class Shell {
  readonly commands: Command[] = [];

  constructor(
    readonly style: Style,
    private readonly deps: { readonly swarm: Swarm; readonly dice: Dice; readonly log: Log },
  ) {}

  get running(): readonly Command[] {
    return this.commands.filter(({ exitCode }) => exitCode === undefined);
  }

  run(user: UserName, line: string): Command {
    return this.#start({ user, line, deploy: undefined }, (world) =>
      runSwarmctl([...line.split(' '), '--verbose'], world),
    );
  }

  /** `stack deploy` from the point where the docker command has translated the file. */
  deploy(user: UserName, deploy: Deploy): Command {
    return this.#start({ user, line: `stack deploy ${JSON.stringify(deploy)}`, deploy }, (world) => {
      const program = new Program(world);
      program.command({ usage: 'deploy', description: '' }, (session) => this.#deploy(session, world, deploy));
      return program.run(['deploy', '--verbose']);
    });
  }

  async #deploy(session: Session, world: World, { file, prune, takeOver, timeout }: Deploy): Promise<void> {
    const request = { stack: STACK, declared: declare(file, this.style, prune), claims: {} };
    const agree = async () => {
      const planned = await planDeployment(session, request, world.files.random);
      await showPlan(session, STACK, planned.plan);
      return { planned };
    };
    const flags = { yes: true, replaceRunning: takeOver, ...(timeout !== undefined && { timeout }) };
    const sent = await submitAgreed(session, { stack: STACK, order: await newOrder(session, world), flags, agree });
    await followStack(session, sent);
  }

  #start(given: Pick<Command, 'user' | 'line' | 'deploy'>, run: (world: World) => Promise<number>): Command {
    const { log } = this.deps;
    const abort = new AbortController();
    const name = `${given.user}#${this.commands.length + 1}`;
    const interrupt = (): void => {
      log.note(`${name} gets Ctrl-C`);
      abort.abort(new Error('interrupted'));
    };
    const times = { startMs: log.nowMs, endMs: Infinity, exitCode: undefined };
    const command: Command = { ...given, ...times, name, terminal: new FakeTerminal(), interrupt };
    this.commands.push(command);
    log.note(`${name}: ${given.line}`);
    void run(this.#world(command, abort.signal)).then((exitCode) => {
      Object.assign(command, { exitCode, endMs: log.nowMs });
      log.note(`${name} exits with ${exitCode}: ${resultOf(command)}`);
    });
    return command;
  }

  #world({ name, user, terminal }: Command, signal: AbortSignal): World {
    const { swarm, dice } = this.deps;
    const absent = (): never => {
      throw new Error('the simulator has no engine, docker command or browser');
    };
    return {
      version: '',
      environment: UNWRAPPED,
      terminal,
      clock: swarm.clock,
      signal,
      files: { disk: new SimDisk(), random: dice, crypto: SIM_BACKUP_CRYPTO, absolute: (path) => path },
      describeClient: async () => ({ account: name, commit: '' }),
      dial: () => lineTo(swarm, dice, user === 'ci' ? user : ''),
      socketProblem: async () => undefined,
      web: { openDashboard: absent },
      openDocker: absent,
      openEngine: absent,
      docker: absent,
      dialContext: absent,
    };
  }
}

/** What the command has said, without the lines of progress. */
export function resultOf({ terminal }: Command): string {
  return terminal.err
    .split('\n')
    .filter((line) => line !== '' && !/^shop_\w+: /.test(line))
    .join(' | ');
}
