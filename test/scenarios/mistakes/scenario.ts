import { runSeed, type Note, type SeedOptions } from '../harness/seed-run.test-helper.js';
import { chooseApps } from './apps.js';
import { checkAsked } from './asked-rule.js';
import { Dice } from './dice.js';
import { fullSwarm } from './full-swarm.js';
import { CHECKS, Journal, seconds, type Check } from './journal.js';
import { Knowledge } from './knowledge.js';
import { lightSwarm } from './light-swarm.js';
import { ScheduleRule } from './schedule-rule.js';
import type { Swarm } from './swarm.js';
import { checkGoesBack } from './undo-rule.js';
import { User } from './user.js';
import { VerdictRule } from './verdict-rule.js';
import { Witness } from './witness.js';

const ACTIONS = 16;
const POLL_MS = 4_000;

/** Time after the last correction: more than the longest interval of the frequent job. */
const SETTLE_MS = 200_000;

/** Multiples of this number run on three whole managers, which costs over ten times as much. */
export const FULL_EVERY = 100;

export interface MistakesOptions extends SeedOptions {
  readonly actions?: number;
  readonly settleMs?: number;
}

export interface MistakesResult {
  readonly trace: readonly string[];
  /** How many different cases each check has judged. */
  readonly judged: ReadonlyMap<Check, number>;
}

/**
 * A user makes mistakes and corrects them, while the leader changes. Each of the four rules has a file `*-rule.ts`.
 * @throws an Error with the seed and the check that failed.
 */
export async function runMistakes(options: MistakesOptions): Promise<MistakesResult> {
  let judged: MistakesResult['judged'] = new Map();
  const { trace } = await runSeed(options, async (note) => {
    judged = await new Scenario(options.seed, note).run(options);
  });
  return { trace, judged };
}

class Scenario {
  readonly #dice: Dice;
  readonly #known: Knowledge;
  readonly #swarm: Swarm;
  readonly #schedule: ScheduleRule;
  readonly #verdict: VerdictRule;

  constructor(seed: number, note: Note | undefined) {
    this.#dice = new Dice(seed);
    this.#known = new Knowledge(new Journal(() => this.#swarm.clock, note, CHECKS));
    const witness = new Witness(this.#known);
    const newSwarm = seed % FULL_EVERY === 0 ? fullSwarm : lightSwarm;
    this.#swarm = newSwarm({ seed, script: this.#known.containers.script, watcher: witness });
    this.#schedule = new ScheduleRule(this.#known, witness.reasonOf);
    this.#verdict = new VerdictRule(this.#known);
  }

  async run({ actions = ACTIONS, settleMs = SETTLE_MS }: MistakesOptions): Promise<MistakesResult['judged']> {
    const [dice, known, swarm] = [this.#dice, this.#known, this.#swarm];
    const apps = chooseApps(dice);
    for (const app of apps) known.journal.note(JSON.stringify(app));
    const user = new User(apps, { swarm, known, dice, pause: (ms) => this.#pause(ms, 0.02) });
    await swarm.start();
    await swarm.pass(1_000);
    await user.begin();
    await this.#watch(dice.pick([5_000, 45_000, 45_000, 45_000]));
    for (let count = 0; count < actions; count++) {
      await user.act();
      await this.#pause(dice.between(10, dice.pick([3_000, 15_000, 45_000, 90_000, 90_000, 180_000])), 0.15);
    }
    await user.correctAll();
    await this.#watch(settleMs);
    await user.dismiss(1);
    await this.#watch(20_000);
    for (const [check, count] of known.journal.counts()) known.journal.note(`judged ${count} times: ${check}`);
    return known.journal.counts();
  }

  /** @param risk the chance that the leader changes meanwhile. */
  async #pause(ms: number, risk: number): Promise<void> {
    if (!this.#dice.chance(risk)) return this.#watch(ms);
    const { journal, leaderless } = this.#known;
    const beforeMs = this.#dice.between(0, ms);
    await this.#watch(beforeMs);
    const gapMs = this.#dice.chance(0.3) ? this.#dice.between(1_000, 100_000) : 0;
    const period = { fromMs: journal.nowMs, untilMs: Infinity };
    leaderless.push(period);
    journal.note(`the leader ends, for ${seconds(gapMs)}`);
    await this.#swarm.changeLeader(gapMs);
    period.untilMs = journal.nowMs;
    await this.#watch(ms - beforeMs);
  }

  async #watch(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= POLL_MS) {
      await this.#swarm.pass(Math.min(leftMs, POLL_MS));
      const findings = await this.#swarm.findings();
      checkAsked(this.#known);
      checkGoesBack(this.#known);
      this.#schedule.check();
      this.#verdict.check(findings);
    }
  }
}
