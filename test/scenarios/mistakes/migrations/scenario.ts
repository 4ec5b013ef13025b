import type { StoreEvent } from '../../../../src/store/index.js';
import { runSeed, type Note, type SeedOptions } from '../../harness/seed-run.test-helper.js';
import { Dice } from '../dice.js';
import { fullSwarm } from '../full-swarm.js';
import { Journal, ORDER_CHECKS } from '../journal.js';
import { lightSwarm } from '../light-swarm.js';
import { FULL_EVERY, type MistakesResult } from '../scenario.js';
import type { Swarm, Worker } from '../swarm.js';
import { Developer } from './developer.js';
import { OrderRule } from './order-rule.js';
import { chooseShop, type Shop } from './shop.js';

const ROUNDS = 3;
const ACTIONS = 6;
const WORKERS_MAX = 3;

/** Time for the whole chain of updates, for new data, and for a stack to go back. */
const SETTLE_MS = 150_000;

/** A user deploys migrations that fail and fixes them, while nodes are lost and the leader changes. */
export async function runMigrations(options: SeedOptions): Promise<MistakesResult> {
  let judged: MistakesResult['judged'] = new Map();
  const { trace } = await runSeed(options, async (note) => {
    judged = await new Scenario(options.seed, note).run();
  });
  return { trace, judged };
}

class Scenario {
  readonly #dice: Dice;
  readonly #journal: Journal;
  readonly #rule: OrderRule;
  readonly #swarm: Swarm;
  readonly #shop: Shop;
  readonly #user: Developer;
  readonly #workers: Worker[] = [];
  #lost: Worker | undefined;

  constructor(seed: number, note: Note | undefined) {
    this.#dice = new Dice(seed);
    this.#journal = new Journal(() => this.#swarm.clock, note, ORDER_CHECKS);
    this.#rule = new OrderRule(this.#journal);
    const newSwarm = seed % FULL_EVERY === 0 ? fullSwarm : lightSwarm;
    this.#swarm = newSwarm({ seed, script: this.#rule.script, watcher: { event: (event) => this.#trace(event) } });
    this.#shop = chooseShop(this.#dice);
    const pause = (ms: number): Promise<void> => this.#pause(ms);
    this.#user = new Developer(this.#shop, { swarm: this.#swarm, dice: this.#dice, journal: this.#journal, pause });
  }

  async run(): Promise<MistakesResult['judged']> {
    this.#journal.note(JSON.stringify(this.#shop));
    await this.#swarm.start();
    await this.#addWorker();
    await this.#user.writeSecret();
    for (let round = 0; round < ROUNDS; round++) {
      await this.#user.release();
      for (let count = 0; count < ACTIONS; count++) {
        await this.#act();
        await this.#pause(this.#dice.between(10, this.#dice.pick([2_000, 10_000, 40_000])));
      }
      await this.#watch(SETTLE_MS);
      await this.#checkWaiting();
      await this.#repair();
    }
    return this.#journal.counts();
  }

  #act(): Promise<void> {
    const user = this.#user;
    return this.#dice.weighted<() => Promise<void>>([
      [2, () => user.release()],
      [1, () => user.deploy()],
      [1, () => user.fixMigration()],
      [2, () => user.scale()],
      [1, () => user.rollBack()],
      [1, () => user.writeSecret()],
      [2, () => user.drain()],
      [1, () => this.#addWorker()],
      [4, () => this.#loseOrReturn()],
    ])();
  }

  async #checkWaiting(): Promise<void> {
    const { release, migration } = this.#shop;
    if (this.#rule.migrated >= release) return;
    const subject = `release ${release}`;
    if (this.#rule.started('web').length > 0) {
      const { length } = this.#rule.running('web');
      this.#journal.judge(
        'order: old code keeps its replicas',
        subject,
        length === (await this.#replicas()),
        `${length} run`,
      );
    }
    if (await this.#user.seesOtherFailure()) return;
    const finding = (await this.#swarm.findings()).find(({ id }) => id === 'service:shop_web');
    const isLoudEnough = migration === 'hangs' || finding?.severity === 'warning';
    const isTold = isLoudEnough && finding?.why.includes('waits for job shop_migrate') === true;
    this.#journal.judge('order: a finding names the migration', subject, isTold, JSON.stringify(finding));
  }

  async #repair(): Promise<void> {
    const [rule, { release }] = [this.#rule, this.#shop];
    const isOnlyMigration = rule.migrated < release && !(await this.#user.seesOtherFailure());
    this.#shop.migration = 'works';
    await (isOnlyMigration ? this.#user.fixMigration() : this.#user.deploy(500));
    await this.#watch(SETTLE_MS);
    const [web, agents] = [rule.running('web'), rule.running('agent')];
    const isWhole =
      web.length === (await this.#replicas()) && agents.length > 0 && rule.started('seed').includes(release);
    this.#journal.judge(
      isOnlyMigration ? 'order: a fixed migration is enough' : 'order: another deployment is enough',
      `release ${release}`,
      isWhole && [...web, ...agents].every((each) => each === release),
      `web runs ${web.join()}, agent runs ${agents.join()}, seed ran ${rule.started('seed').join()}`,
    );
  }

  async #replicas(): Promise<number> {
    const mode = (await this.#user.read('web'))?.spec?.mode;
    return mode?.case === 'replicated' ? Number(mode.value.replicas) : 0;
  }

  async #addWorker(): Promise<void> {
    if (this.#workers.length >= WORKERS_MAX) return;
    this.#journal.note('a node joins');
    this.#workers.push(await this.#swarm.addWorker());
  }

  /** A node that returns before it counts as down reports crashed tasks. */
  async #loseOrReturn(): Promise<void> {
    const lost = this.#lost;
    this.#journal.note(lost === undefined ? 'a node is lost' : 'the node returns');
    this.#lost = lost === undefined ? this.#dice.pick(this.#workers) : undefined;
    lost?.start();
    await this.#lost?.lose();
  }

  async #pause(ms: number): Promise<void> {
    await this.#watch(ms);
    if (!this.#dice.chance(0.12)) return;
    this.#journal.note('the leader ends');
    await this.#swarm.changeLeader(this.#dice.pick([0, 0, 20_000]));
  }

  async #watch(ms: number): Promise<void> {
    await this.#swarm.pass(ms);
    this.#rule.check();
  }

  #trace(event: StoreEvent): void {
    if (event.kind !== 'update' || event.table !== 'service') return;
    const { spec, updateStatus } = event.object;
    if (updateStatus !== undefined) this.#journal.note(`  ${spec?.annotations?.name}: ${updateStatus.message}`);
  }
}
