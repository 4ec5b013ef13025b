import assert from 'node:assert';

import { randomInt, type Random } from '../../../src/base/index.js';
import { ShellUser, type Habits, type MoveOf } from '../careless/shell-user.js';
import type { Outcome } from '../careless/stage.js';
import type { ProjectApplication } from './application.js';
import { checkoutOf, PROJECT, SERVER_DIRECTORY, type Variant } from './project.js';
import type { WritingStage } from './stage.js';

/** How often the user repeats a correction that fails, and the time between two attempts. */
const ATTEMPTS_MAX = 4;
const RETRY_MS = 20_000;

/** Containers that crash have done so by then. */
const STEADY_MS = 3_000;

type TakeoverStage = WritingStage<ProjectApplication>;

/** What the user takes for production. */
export type Side = 'compose' | 'stack';

export interface ComposeMove extends MoveOf<ComposeUser> {
  /** Absent for a move that fits both. */
  readonly side?: Side;
  /** How many times more likely it is than the rarest moves. Default: 1. */
  readonly weight?: number;
}

/** What stays the same for a seed. */
export interface Setup {
  /** The node of the project. */
  readonly home: string;
  /** The project's name, or another. */
  readonly stack: string;
  /** The folder on the manager from which the user deploys. */
  readonly directory: string;
  /** The node that runs an unrelated project of the same name. */
  readonly neighbour: string | undefined;
}

/** Begins with a live Compose project, and goes back and forth between Compose and a stack. */
export class ComposeUser extends ShellUser<TakeoverStage, ComposeUser> {
  readonly seen = { takeovers: 0, failedTakeovers: 0, waysBack: 0, previews: 0 };
  side: Side = 'compose';
  /** The file as the user means it. Mistakes are made in copies. */
  variant: Variant = {};
  /** Enough for a move or a restore. */
  protected override readonly waitLimit = '30s';
  /** The file in the project's folder on the server. */
  #serverVariant: Variant = {};

  constructor(
    stage: TakeoverStage,
    readonly setup: Setup,
    random: Random,
    habits: Habits<ComposeUser>,
  ) {
    super(stage, random, habits);
  }

  get stack(): string {
    return this.setup.stack;
  }

  /** With the node, as a neighbour may have the same name. */
  get adoptFlag(): string {
    return `--adopt=${PROJECT}@${this.setup.home}`;
  }

  async begin(): Promise<void> {
    const { neighbour } = this.setup;
    if (neighbour !== undefined) await this.stage.swarm.composeUp(neighbour);
    await this.composeUp();
  }

  /** Makes random moves that fit, in rounds. After each round it corrects them, and all must be well. */
  async live(count: number, moves: readonly ComposeMove[]): Promise<void> {
    const deck = moves.flatMap((move) => Array.from({ length: move.weight ?? 1 }, () => move));
    const fitting = (isFirst: boolean): readonly ComposeMove[] =>
      deck.filter(({ side = this.side, turn }) => side === this.side && (isFirst || turn === undefined));
    for (let left = count; left > 0; ) {
      const first = this.pick(fitting(true));
      await this.#makeAndJudge(first);
      left--;
      for (; left > 0 && first.turn !== 'alone' && randomInt(this.random, 3) > 0; left--)
        await this.#makeAndJudge(this.pick(fitting(false)));
      await this.settle();
      this.checkUsed(first);
    }
  }

  /** Ends a round. */
  async settle(): Promise<void> {
    const { stage, stack } = this;
    this.habits.note?.('# the user corrects');
    await this.repair();
    if (this.side === 'stack') {
      await this.composeDown();
      if (this.used.has('stack stop')) await this.run(`stack start --detach ${stack}`);
      await this.insist(() => this.#redeploy());
    }
    await stage.until('production to run after the last correction', () => this.#isAtRest());
    await stage.pass(STEADY_MS);
    assert(this.#isAtRest(), 'production ran after the last correction, but not for long');
    stage.judge.endRound();
    stage.judge.check();
  }

  /** Boots the nodes, and makes the corrections that are due. */
  async repair(): Promise<void> {
    await this.bootAll();
    await this.correct();
  }

  /** Repeats a command that has to succeed sooner or later. */
  async insist(attempt: () => Promise<Outcome>): Promise<Outcome> {
    for (let count = 1; ; count++) {
      const outcome = await attempt();
      if (outcome.code === 0) return outcome;
      const lastLine = outcome.text.trimEnd().split('\n').at(-1);
      assert(count < ATTEMPTS_MAX, `a correction keeps failing: ${lastLine}`);
      await this.stage.pass(RETRY_MS);
    }
  }

  /** Saves the file, and returns the command that deploys it. */
  deployment(changes: Variant = {}, stack = this.stack, directory = this.setup.directory): string {
    const variant = { ...this.variant, ...changes };
    this.habits.note?.(`> edits ${JSON.stringify(variant)}`);
    return `stack deploy ${stack} --file ${this.stage.swarm.checkOut(checkoutOf(variant), directory)}`;
  }

  /** Compose is production from now on, with the user's newest file. */
  async returnToCompose(): Promise<void> {
    this.side = 'compose';
    this.#serverVariant = this.variant;
    this.stage.application.isComposeProduction = true;
    await this.composeUp();
  }

  composeUp(): Promise<void> {
    const [{ swarm }, { home }] = [this.stage, this.setup];
    return this.#compose(home, 'up', () => swarm.composeUp(home, checkoutOf(this.#serverVariant)));
  }

  composeDown(node = this.setup.home): Promise<void> {
    if (this.stage.swarm.compose(node).containers.size === 0) return Promise.resolve();
    return this.#compose(node, 'down', () => this.stage.swarm.composeDown(node));
  }

  /** Whether both containers of the project run, and neither is about to crash. */
  composeRuns(): boolean {
    const [{ swarm }, { home }] = [this.stage, this.setup];
    const containers = swarm.compose(home).containersOf(PROJECT);
    const isWell = containers.every(({ state, mounts }) => state === 'running' && !swarm.isBroken(home, mounts));
    return containers.length === 2 && isWell;
  }

  /** The settings in the server's folder, without what its containers write there. */
  serverSettings(): readonly string[] {
    const files = this.stage.swarm.files(this.setup.home, `${SERVER_DIRECTORY}/conf`) ?? [];
    return files.filter((file) => file.endsWith('.conf'));
  }

  /** While the stack was removed, a move may have separated the volumes of a service. */
  async #redeploy(): Promise<Outcome> {
    const outcome = await this.run(`${this.deployment()} --prune --replace-running`);
    const [, node = '', volume] = /is on (\w+), but its volume (\S+) is on \w+: bring them/.exec(outcome.text) ?? [];
    if (outcome.code !== 0 && volume !== undefined) await this.#moveReplacing(volume, node);
    return outcome;
  }

  /** `--replace` covers only the named volumes. If others that move along have a copy there, the refusal names them. */
  async #moveReplacing(volume: string, node: string): Promise<void> {
    const { text } = await this.run(`data move ${volume} --to ${node} --replace`);
    const advised = /in their place: swarmctl (.+)/.exec(text)?.[1];
    if (advised !== undefined) await this.run(advised);
  }

  async #makeAndJudge(move: ComposeMove): Promise<void> {
    await this.make(move);
    await this.stage.pass(0);
    this.stage.judge.checkNothingLost();
    this.stage.judge.check();
  }

  /** What lies outside the volumes of the containers that Compose removes is lost by the user's own hand. */
  async #compose(node: string, verb: string, run: () => Promise<void>): Promise<void> {
    const { stage } = this;
    if (!stage.isOn(node)) return;
    const { containers } = stage.swarm.compose(node);
    const before = [...containers.values()];
    this.habits.note?.(`> docker compose ${verb} on ${node}`);
    await run();
    for (const { id, name, files, log } of before)
      if (!containers.has(id)) stage.judge.discards({ name, node, files: [...files, ...log] });
  }

  #isAtRest(): boolean {
    const { stack } = this;
    const running = this.stage.runningServices(stack).join();
    return this.side === 'compose' ? this.composeRuns() && running === '' : running === `${stack}_db,${stack}_web`;
  }
}
