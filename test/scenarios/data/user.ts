import assert from 'node:assert';

import { taskState, TaskState, type Finding } from '../../../src/api/index.js';
import { randomInt } from '../../../src/base/index.js';
import { dataFindings } from '../../../src/features/data/manager/index.js';
import type { SeededRandom } from '../../../src/sim/index.js';
import { by } from '../../../src/store/index.js';
import { ServiceDialogue } from '../../dialogues/dialogue.test-helper.js';
import type { Note } from '../seed-run.test-helper.js';
import { DataRules, NODES } from './rules.js';

const STAY = 'com.swarmkit.data=stay';

/** `dump` shares the volume of `db` on purpose. */
const PROGRAMS = {
  db: { mounts: '--volume pg:/pg --volume wal:/wal', labels: [STAY], replicas: 1 },
  dump: { mounts: '--volume pg:/pg', labels: [], replicas: 1 },
  kv: { mounts: '--volume kv-{{.Task.Slot}}:/kv', labels: [STAY], replicas: 2 },
} as const;

export type Program = keyof typeof PROGRAMS;
export const ALL_PROGRAMS = ['db', 'dump', 'kv'] as const;
const TASKS = 4;

/** The volumes that move together. */
export const GROUPS = [['pg', 'wal'], ['kv-1'], ['kv-2']] as const;

/** Longer than a move, the retries of its clean-up and a restart after many failures together. */
const RECOVERY = '150s';

/** Somebody who runs three programs under changing names, and remembers what is left to correct. */
export class DataUser {
  readonly #dialogue = new ServiceDialogue();
  readonly world = this.#dialogue.world;
  readonly rules = new DataRules(this.world);
  readonly #lost = new Set<string>();
  readonly #corrections = new Set<() => string>();
  /** The names of their services are `STACK_PROGRAM-NUMBER`. */
  readonly #places = {
    db: { stack: 's0', number: 0 },
    dump: { stack: 's0', number: 0 },
    kv: { stack: 's0', number: 0 },
  };
  #renames = 0;
  #broken: Error | undefined;

  constructor(
    readonly random: SeededRandom,
    private readonly note: Note | undefined,
  ) {}

  async start(): Promise<void> {
    await this.#dialogue.start();
    this.world.script = (task) => ({
      startMs: 500,
      shutdownMs: this.pick([0, 500, 3_000]),
      onStart: () => {
        try {
          this.rules.starts(task);
        } catch (error) {
          this.#broken ??= error as Error;
        }
      },
    });
    await this.do(`nodes ${NODES.join(' ')}`, ...ALL_PROGRAMS.map((program) => this.creation(program)), 'advance 5s');
  }

  stop(): Promise<void> {
    return this.#dialogue.stop();
  }

  nameOf(program: Program): string {
    const { stack, number } = this.#places[program];
    return `${stack}_${program}-${number}`;
  }

  creation(program: Program): string {
    const { mounts, labels, replicas } = PROGRAMS[program];
    const all = [...labels, `com.docker.stack.namespace=${this.#places[program].stack}`].join(',');
    return `service create --name ${this.nameOf(program)} --image app:1 --replicas ${replicas} ${mounts} --label ${all}`;
  }

  scaling(program: Program, isWanted: boolean): string {
    return `service scale ${this.nameOf(program)}=${isWanted ? PROGRAMS[program].replicas : 0}`;
  }

  /** Edits the file, and deploys nothing. Returns the old name. */
  rename(program: Program, part: 'service' | 'stack'): string {
    const old = this.nameOf(program);
    const place = this.#places[program];
    if (part === 'stack') place.stack = `s${++this.#renames}`;
    else place.number = ++this.#renames;
    return old;
  }

  /** Cuts the power of a node, or gives it back. */
  power(node: string): string {
    if (this.#lost.delete(node)) return `return ${node}`;
    this.#lost.add(node);
    return `lose ${node}`;
  }

  /** The correction is worded when it is made, because names may have changed by then. */
  correctLater(correction: () => string): void {
    this.#corrections.add(correction);
  }

  /** Makes all corrections, and waits. */
  async correct(): Promise<void> {
    const commands = [
      ...[...this.#lost].map((node) => this.power(node)),
      ...[...this.#corrections].map((one) => one()),
    ];
    this.#corrections.clear();
    await this.do(...commands, `advance ${RECOVERY}`);
  }

  /** The same, after which all must be well. */
  async recover(): Promise<void> {
    await this.correct();
    const tasks = this.world.store.view((tx) => tx.find('task', by.all()));
    const running = tasks.filter((task) => taskState(task) === TaskState.RUNNING);
    assert.equal(running.length, TASKS, 'not all tasks run after the last correction');
    assert.deepEqual(this.findings(), []);
    this.rules.atRest();
  }

  findings(): readonly Finding[] {
    return this.world.store.view((tx) => dataFindings(tx, this.world.clock.nowMs()));
  }

  /** Runs commands of dialogues, and returns the last answer. */
  async do(...commands: readonly string[]): Promise<string> {
    let answer = '';
    for (const command of commands) {
      this.note?.(`> ${command}`);
      answer = await this.#dialogue.answer(command);
      for (const line of answer.trimEnd().split('\n')) this.note?.(line);
      if (this.#broken !== undefined) throw this.#broken;
    }
    return answer;
  }

  /** The same for a command that must succeed. */
  async succeed(command: string): Promise<void> {
    const refusal = /swarmctl:.*/.exec(await this.do(command))?.[0];
    assert(refusal === undefined, refusal);
  }

  pick<T>(choices: readonly T[]): T {
    return choices[randomInt(this.random, choices.length)] as T;
  }
}
