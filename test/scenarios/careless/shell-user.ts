import assert from 'node:assert';

import { randomInt, type Random } from '../../../src/base/index.js';
import { PRINTED } from '../../../src/cli/swarmctl/losses.test-helper.js';
import type { Outcome, Running, ShellStage } from './stage.js';
import { commandIn, usesIn } from './tables.js';

/** The shortest steps of a simulated command take about this long. */
const STEP_MS = 100;

export interface MoveOf<User> {
  /** Completes "the user …". */
  readonly name: string;
  /** The commands, flags, routes and keys that it uses. The user checks that it does. */
  readonly covers: readonly string[];
  /** `first`: it needs a swarm that is well. `alone`: it is also corrected before the next move. */
  readonly turn?: 'first' | 'alone';
  /** The simulator has no engine, and leaves it out. */
  readonly needsEngine?: boolean;
  make(user: User): Promise<unknown>;
}

export interface Habits<User> {
  /** How long a mistake stands before the next step: at least long enough for a task to start. */
  readonly lingerMs: readonly number[];
  /** What may happen while a long command runs, besides Ctrl-C. */
  readonly troubles: readonly MoveOf<User>[];
  readonly note: ((line: string) => void) | undefined;
}

/** The user disturbs these commands at certain steps, which only `--verbose` prints as they begin. */
const WATCHED = /^(data (move|restore)|node drain) /;

/** What all careless users do: they run commands, switch nodes off, and remember what is left to correct. */
export abstract class ShellUser<Stage extends ShellStage, Self> {
  /** The commands, flags, routes and keys of this round. */
  protected readonly used = new Set<string>();
  /** How long the user waits for a command that may never end. */
  protected readonly waitLimit: string = '8s';
  readonly #down = new Set<string>();
  /** By what they correct. */
  readonly #corrections = new Map<string, () => Promise<unknown>>();
  #numbers = 0;

  constructor(
    readonly stage: Stage,
    public random: Random,
    readonly habits: Habits<Self>,
  ) {}

  async make(move: MoveOf<Self>): Promise<void> {
    this.habits.note?.(`# the user ${move.name}`);
    await move.make(this as unknown as Self);
  }

  /** The correction is worded when it is made, because names may have changed by then. */
  correctLater(what: string, correction: () => Promise<unknown>): void {
    this.#corrections.set(what, correction);
  }

  /** Starts a command of swarmctl as a script would: it agrees to all, names each loss that it is asked for, and does not wait forever. */
  start(line: string): Running {
    const args = line.trim().split(/ +/);
    const command = commandIn(args);
    const lacks = (flag: string): boolean => command?.flags.includes(flag) === true && !args.includes(flag);
    const movesData = args.includes('--move-data');
    const waits = lacks('--timeout') && !args.includes('--detach') && !args.includes('--now');
    const asks = lacks('--yes') && (movesData || command?.name !== 'node drain');
    args.splice(2, 0, ...(asks ? ['--yes'] : []), ...(waits ? ['--timeout', this.waitLimit] : []));
    if (lacks('--lose')) args.splice(2, 0, '--lose', PRINTED);
    for (const one of usesIn(args.join(' '))) this.used.add(one);
    if (WATCHED.test(line)) args.push('--verbose');
    this.habits.note?.(`> swarmctl ${args.join(' ')}`);
    return this.stage.swarmctl(args);
  }

  async end(running: Running): Promise<Outcome> {
    return this.noted(await running.end());
  }

  run(line: string): Promise<Outcome> {
    return this.end(this.start(line));
  }

  async succeed(line: string): Promise<void> {
    const { code, text } = await this.run(line);
    assert(code === 0, `swarmctl ${line}: exit code ${code}\n${text}`);
  }

  /** Lets troubles happen soon after a command has printed one of these lines, and waits for its end. */
  async disturb(
    command: Running,
    moments: readonly RegExp[],
    troubles: readonly MoveOf<Self>[] = this.habits.troubles,
  ): Promise<Outcome> {
    const { stage, random } = this;
    for (let count = this.pick([1, 2]); count > 0; count--) {
      const moment = this.pick(moments);
      await stage.until(`the command to print ${moment}`, () => command.isOver || moment.test(command.text), STEP_MS);
      await stage.pass(randomInt(random, this.pick([STEP_MS, 1_000])));
      const trouble = randomInt(random, 6) === 0 ? undefined : this.pick(troubles);
      await (trouble === undefined ? this.#interrupt(command) : this.make(trouble));
    }
    return this.end(command);
  }

  /** Lets what the user has done take effect. */
  linger(): Promise<void> {
    return this.stage.pass(this.pick(this.habits.lingerMs));
  }

  async powerOff(node: string, isClean: boolean): Promise<void> {
    if (this.#down.has(node)) return;
    this.#down.add(node);
    this.habits.note?.(`> ${node} ${isClean ? 'shuts down' : 'loses its power'}`);
    await (isClean ? this.stage.shutDown(node) : this.stage.cutPower(node));
  }

  async boot(node: string): Promise<void> {
    if (!this.#down.delete(node)) return;
    this.habits.note?.(`> ${node} boots`);
    await this.stage.boot(node);
  }

  /** A number that no name has had. */
  newNumber(): number {
    return ++this.#numbers;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[randomInt(this.random, Math.max(1, choices.length))] as T;
  }

  protected async bootAll(): Promise<void> {
    for (const node of this.#down) await this.boot(node);
  }

  protected async correct(): Promise<void> {
    for (const correction of this.#corrections.values()) await correction();
    this.#corrections.clear();
  }

  /** Ends a round that has begun with this move. */
  protected checkUsed({ name, covers }: MoveOf<Self>): void {
    const unused = covers.filter((one) => !this.used.has(one));
    assert(unused.length === 0, `the move "${name}" has not used ${unused.join(', ')}`);
    this.used.clear();
  }

  protected noted(outcome: Outcome): Outcome {
    for (const line of outcome.text.split('\n')) if (line !== '') this.habits.note?.(`  ${line}`);
    return outcome;
  }

  #interrupt(command: Running): Promise<void> {
    this.habits.note?.('> Ctrl-C');
    return command.interrupt(this.pick([true, false]));
  }
}
