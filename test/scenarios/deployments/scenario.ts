import { Deployment_State } from '../../../src/api/index.js';
import { DEPLOYMENT_KIND, REVISION_KIND } from '../../../src/features/stacks/model/index.js';
import { by } from '../../../src/store/index.js';
import { Dice } from '../mistakes/dice.js';
import { fullSwarm } from '../mistakes/full-swarm.js';
import { lightSwarm } from '../mistakes/light-swarm.js';
import type { Swarm, Worker } from '../mistakes/swarm.js';
import { runSeed, type Note, type SeedOptions } from '../harness/seed-run.test-helper.js';
import type { Check, Log } from './checks.js';
import { MIGRATION } from './containers.js';
import { judgeHistory, targetOf, wayBackOf, type Facts } from './rules.js';
import { resultOf, type Command, type Shell } from './shell.js';
import { chooseStyle, type Style } from './stack-file.js';
import { Stage } from './stage.js';
import { Users } from './users.js';

/** Every so many seeds run on three whole managers. */
export const FULL_EVERY = 20;

const ACTIONS = 10;

/** Every so many seeds continue long enough for old records and revisions to be removed. */
const LONG_EVERY = 49;
const LONG_ROUNDS = 6;

/** Time for a deployment of slow migrations and three replicas, or for six crashes. */
const COMMAND_MS = 120_000;

/** Time for the swarm to do what it does by itself. */
const SETTLE_MS = 45_000;
const TIDY_MS = 10_000;

/** Ten revisions and the last good one. Ten records, one for each revision, and the last one by swarmctl. */
const REVISIONS_MAX = 11;
const RECORDS_MAX = 10 + REVISIONS_MAX + 1;

export interface DeploymentsResult {
  readonly trace: readonly string[];
  /** Number of cases that each check has judged. */
  readonly judged: ReadonlyMap<Check, number>;
}

/** Two users deploy, interrupt and roll back at once, while nodes are lost and the leader changes. */
export async function runDeployments(options: SeedOptions): Promise<DeploymentsResult> {
  let judged: DeploymentsResult['judged'] = new Map();
  const { trace } = await runSeed(options, async (note) => {
    judged = await new Scenario(options.seed, note).run(options.seed % LONG_EVERY === 0 ? LONG_ROUNDS : 1);
  });
  return { trace, judged };
}

class Scenario {
  readonly #dice: Dice;
  readonly #log: Log;
  readonly #style: Style;
  readonly #stage: Stage;
  readonly #swarm: Swarm;
  readonly #shell: Shell;
  readonly #users: Users;
  readonly #facts: Facts;
  #worker: Worker | undefined;
  #isLost = false;

  constructor(seed: number, note: Note | undefined) {
    const dice = new Dice(seed);
    const newSwarm = seed % FULL_EVERY === 0 ? fullSwarm : lightSwarm;
    this.#style = chooseStyle(dice);
    this.#stage = new Stage(dice, this.#style, (options) => newSwarm({ ...options, seed }), note);
    const { swarm, shell, facts } = this.#stage;
    [this.#dice, this.#log, this.#swarm, this.#shell, this.#facts] = [dice, facts.log, swarm, shell, facts];
    this.#users = new Users(shell, facts.witness, dice);
  }

  async run(rounds: number): Promise<DeploymentsResult['judged']> {
    this.#log.note(JSON.stringify(this.#style));
    this.#worker = await this.#stage.start();
    if (this.#dice.chance(0.85)) await this.#repair();
    // Only a revision that has run for a while is one that the swarm goes back to by itself.
    if (this.#style.onFailure !== 'pause') await this.#swarm.pass(SETTLE_MS);
    for (let round = 0; round < rounds; round++) {
      for (let count = 0; count < ACTIONS; count++) {
        await this.#act();
        await this.#pause(this.#dice.between(1, this.#dice.pick([500, 3_000, 8_000, 20_000])));
      }
      await this.#calmDown();
      await this.#goBack();
      await this.#repair();
    }
    await this.#swarm.pass(TIDY_MS);
    judgeHistory(this.#facts);
    this.#judgeLeftovers();
    this.#log.note(JSON.stringify(Object.fromEntries(this.#log.counts())));
    return this.#log.counts();
  }

  async #act(): Promise<void> {
    await this.#dice.weighted<() => Promise<void> | void>([
      [12, () => this.#users.act()],
      [2, () => this.#changeLeader()],
      [1, () => this.#loseOrReturn()],
    ])();
  }

  /** A leader that writes a deployment in parts is likely to die of it. */
  async #pause(ms: number): Promise<void> {
    const { witness, log } = this.#facts;
    const isWriting = (): boolean => witness.newest?.record.state === Deployment_State.WRITING;
    if (!this.#style.isLarge || !(await this.#stage.until(isWriting, ms)))
      return this.#swarm.pass(this.#style.isLarge ? 0 : ms);
    const [seen, parts] = [witness.newest, this.#dice.between(0, 5)];
    await this.#stage.until(() => !isWriting() || (seen?.record.partsWritten ?? 0) >= parts, ms);
    if (seen === undefined || !isWriting()) return;
    await this.#changeLeader();
    await this.#stage.until(() => seen.record.state !== Deployment_State.WRITING, SETTLE_MS);
    const { number, state, reason, partsWritten } = seen.record;
    const isWritten = partsWritten === seen.record.parts || state === Deployment_State.OVERTAKEN;
    log.judge('parts: the next leader writes the rest', `deployment ${number}`, isWritten, reason);
  }

  async #changeLeader(): Promise<void> {
    this.#log.note('the leader ends');
    await this.#swarm.changeLeader(this.#dice.pick([0, 0, 4_000, 10_000]));
    this.#log.note('another one leads');
  }

  async #loseOrReturn(): Promise<void> {
    this.#isLost = !this.#isLost;
    this.#log.note(this.#isLost ? 'a node is lost' : 'the node returns');
    if (this.#isLost) await this.#worker?.lose();
    else this.#worker?.start();
  }

  async #calmDown(): Promise<void> {
    if (this.#isLost) await this.#loseOrReturn();
    const isIdle = (): boolean => this.#shell.running.length === 0;
    await this.#stage.until(isIdle, SETTLE_MS);
    for (const command of this.#shell.running) command.interrupt();
    await this.#swarm.pass(SETTLE_MS);
    judgeHistory(this.#facts);
  }

  /** Pastes the way back that the last deployment has printed. */
  async #goBack(): Promise<void> {
    const account = this.#facts.witness.newest?.record.order?.account;
    const last = this.#shell.commands.find(({ name }) => name === account);
    const line = last && wayBackOf(last);
    if (last === undefined || line === undefined) return;
    // A revision that has run for a moment may crash later.
    if (targetOf(this.#facts, line)?.some(({ version }) => version.includes('crashes-late')) === true) return;
    await this.#expectSuccess('way back: it works', this.#shell.run('ann', line));
  }

  async #repair(): Promise<void> {
    const { containers, log } = this.#facts;
    const hangs = containers.runningAt(MIGRATION, log.nowMs).some(({ program }) => program === 'hangs');
    await this.#expectSuccess('calm: a sound file is deployed', this.#users.repair(hangs));
  }

  async #expectSuccess(check: Check, command: Command): Promise<void> {
    await this.#stage.until(() => command.exitCode !== undefined, COMMAND_MS);
    this.#log.judge(check, command.name, command.exitCode === 0, resultOf(command) || 'it does not end');
  }

  #judgeLeftovers(): void {
    const { log, witness } = this.#facts;
    const [parts, records, revisions] = this.#swarm
      .store()
      .view(
        (tx) =>
          [
            tx.find('secret', by.namePrefix('com.swarmkit.deployment')).length,
            tx.find('resource', by.resourceKind(DEPLOYMENT_KIND)).length,
            tx.find('resource', by.resourceKind(REVISION_KIND)).length,
          ] as const,
      );
    const open = [...witness.deployments.values()].filter(({ endMs }) => endMs === Infinity).length;
    const isTidy = parts + open === 0 && records <= RECORDS_MAX && revisions <= REVISIONS_MAX;
    const counts = `${parts} parts, ${records} records of which ${open} are unfinished, ${revisions} revisions`;
    log.judge('calm: nothing is left over', 'the store', isTidy, counts);
  }
}
