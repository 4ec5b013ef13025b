import assert from 'node:assert';

import { taskState, TaskState } from '../../../src/api/index.js';
import { randomInt } from '../../../src/base/index.js';
import { dataFindings } from '../../../src/manager/data/index.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { by } from '../../../src/store/index.js';
import { ServiceDialogue } from '../../dialogues/dialogue.test-helper.js';
import { runSeed, type Note, type SeedOptions } from '../seed-run.test-helper.js';
import { DataRules, NODES } from './rules.js';

const STAY = '--label com.swarmkit.data=stay';
const SERVICES = {
  db: `--volume pg:/pg --volume wal:/wal ${STAY}`,
  dump: '--volume pg:/pg',
  kv: `--volume kv-{{.Task.Slot}}:/kv --replicas 2 ${STAY}`,
} as const;
const NAMES = ['db', 'dump', 'kv'] as const;
const TASKS = 4;

/** The volumes that move together. */
const GROUPS = [['pg', 'wal'], ['kv-1'], ['kv-2']] as const;

/** Faults come soon after one of these lines of a move. */
const MOMENTS = [/./, /^copying/m, /^comparing/m, /^comparing [^.]+ on/m] as const;
const LOOKS_MAX = 30;

const ROUNDS = 3;
const MOVES_PER_ROUND = 3;

/** Longer than a move, the retries of its clean-up and a restart after many failures together. */
const RECOVERY = '150s';

/** A user moves volumes while leaders and nodes fail, makes mistakes, and corrects them. */
export async function runData(
  options: SeedOptions,
): Promise<{ readonly trace: readonly string[] } & DataRules['seen']> {
  let seen = { starts: 0, moves: 0 };
  const { trace } = await runSeed(options, async (note) => {
    seen = await new DataScenario(new SeededRandom(options.seed), note).run();
  });
  return { trace, ...seen };
}

class DataScenario {
  readonly #dialogue = new ServiceDialogue();
  readonly #rules = new DataRules(this.#dialogue.world);
  readonly #lost = new Set<string>();
  readonly #corrections = new Set<string>();
  #broken: Error | undefined;
  #version = 1;

  constructor(
    private readonly random: SeededRandom,
    private readonly note: Note | undefined,
  ) {}

  async run(): Promise<DataRules['seen']> {
    await this.#start();
    try {
      await this.#do(`nodes ${NODES.join(' ')}`, ...NAMES.map(creation), 'advance 5s');
      // It leaves sources that later moves have to replace.
      await this.#calmMove();
      for (let round = 0; round < ROUNDS; round++) {
        for (let move = 0; move < MOVES_PER_ROUND; move++) await this.#troubledMove();
        await this.#recover();
        if (this.#pick([true, false])) await this.#wrongAssignment();
      }
      await this.#calmMove();
      return this.#rules.seen;
    } finally {
      await this.#dialogue.stop();
    }
  }

  async #start(): Promise<void> {
    await this.#dialogue.start();
    this.#dialogue.world.script = (task) => ({
      startMs: 500,
      shutdownMs: this.#pick([0, 500, 3_000]),
      onStart: () => {
        try {
          this.#rules.starts(task);
        } catch (error) {
          this.#broken ??= error as Error;
        }
      },
    });
  }

  async #troubledMove(): Promise<void> {
    const [group, node] = [this.#pick<readonly string[]>(GROUPS), this.#pick(NODES)];
    const named = this.#pick([group, group, group.slice(0, 1)]);
    const replace = this.#pick([' --replace', ' --replace', ' --replace', '']);
    this.#rules.asksForMove(group, node, replace === '' ? [] : named);
    await this.#do(`data move ${named.join(' ')} --to ${node}${replace} --detach &`);
    for (let faults = randomInt(this.random, 3); faults > 0; faults--) {
      await this.#until(this.#pick(MOMENTS));
      await this.#do(`advance ${randomInt(this.random, 600)}ms`);
      await this.#do(...this.#trouble(this.#pick([node, node, ...NODES]), this.#pick(NAMES)));
    }
    await this.#do(`advance ${this.#pick(['1s', '10s', '40s'])}`);
  }

  async #until(moment: RegExp): Promise<void> {
    for (let looks = 0; looks < LOOKS_MAX; looks++) if (moment.test(await this.#do('advance 200ms'))) return;
  }

  #trouble(node: string, service: (typeof NAMES)[number]): readonly string[] {
    const corrected = (mistake: string, correction: string) => (): readonly string[] => {
      this.#corrections.add(correction);
      return [mistake];
    };
    const power = (): readonly string[] => {
      if (this.#lost.delete(node)) return [`return ${node}`];
      this.#lost.add(node);
      return [`lose ${node}`];
    };
    const constraint = `node.hostname!=${node}`;
    return this.#pick<() => readonly string[]>([
      power,
      power,
      () => [...power(), ...power()],
      () => ['change-leader'],
      () => ['change-leader'],
      () => ['interrupt'],
      () => this.#crashTasks(node),
      () => [`service update ${service} --image app:${++this.#version}`],
      () => [`service update ${service} --image app:${++this.#version}`, 'advance 2s', `service rollback ${service}`],
      () => [`service rm ${service}`, creation(service)],
      () => ['data forget pg', `service rebalance ${service}`],
      corrected(`unpacking ${node} ${this.#pick(['full', 'faulty'])}`, `unpacking ${node} well`),
      corrected(`node drain ${node}`, `node activate ${node}`),
      corrected('service scale kv=0', 'service scale kv=2'),
      corrected(
        `service update ${service} --constraint ${constraint}`,
        `service update ${service} --constraint node.role==worker`,
      ),
    ])();
  }

  #crashTasks(node: string): readonly string[] {
    const { executor } = this.#dialogue.world.host(node);
    for (const id of executor.running()) executor.crash(id, 1);
    return [];
  }

  /** The tasks start on the wrong node's files. Assigning the volumes back brings all data back. */
  async #wrongAssignment(): Promise<void> {
    const group = this.#pick<readonly string[]>(GROUPS);
    for (const node of [this.#pick(NODES), this.#rules.nodeOf(group[0] ?? '') ?? '']) {
      this.#rules.assigned(group, node);
      assert.doesNotMatch(await this.#do(`data assign ${group.join(' ')} --node ${node} --yes`), /swarmctl:/);
      await this.#do('advance 5s');
    }
  }

  async #calmMove(): Promise<void> {
    const [all, node] = [GROUPS.flat(), this.#pick(NODES)];
    this.#rules.asksForMove(all, node, all);
    assert.doesNotMatch(await this.#do(`data move ${all.join(' ')} --to ${node} --replace --detach`), /swarmctl:/);
    await this.#recover();
    for (const volume of all) assert.equal(this.#rules.nodeOf(volume), node);
  }

  async #recover(): Promise<void> {
    await this.#do(...[...this.#lost].map((node) => `return ${node}`), ...this.#corrections, `advance ${RECOVERY}`);
    this.#lost.clear();
    this.#corrections.clear();
    const { store, clock } = this.#dialogue.world;
    const running = store
      .view((tx) => tx.find('task', by.all()))
      .filter((task) => taskState(task) === TaskState.RUNNING);
    assert.equal(running.length, TASKS, 'not all tasks run after the last correction');
    assert.deepEqual(
      store.view((tx) => dataFindings(tx, clock.nowMs())),
      [],
    );
    this.#rules.atRest();
  }

  /** Runs commands of dialogues, and returns the last answer. */
  async #do(...commands: readonly string[]): Promise<string> {
    let answer = '';
    for (const command of commands) {
      this.note?.(`> ${command}`);
      answer = await this.#dialogue.answer(command);
      for (const line of answer.trimEnd().split('\n')) this.note?.(line);
      if (this.#broken !== undefined) throw this.#broken;
    }
    return answer;
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[randomInt(this.random, choices.length)] as T;
  }
}

function creation(name: (typeof NAMES)[number]): string {
  return `service create --name ${name} --image app:1 ${SERVICES[name]}`;
}
