import { readFileSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { fileURLToPath } from 'node:url';

import { expect, it } from 'vitest';

import type { Task } from '../../../src/api/index.js';
import type { World } from '../../../src/cli/swarmctl/program.js';
import { FakeTerminal } from '../../../src/cli/swarmctl/terminal.test-helper.js';
import { SIM_BACKUP_CRYPTO } from '../../../src/sim/backup-crypto.js';
import { SimDisk, type SimScript } from '../../../src/sim/index.js';
import { IS_WRITING } from '../../dialogues/raft/answers.test-helper.js';
import type { Outcome } from '../careless/stage.js';
import type { Checkout } from '../takeovers/project.js';
import { Repository } from '../takeovers/repository.js';
import { ComposeSwarm } from '../takeovers/swarm.js';
import { CURRENT_DIRECTORY } from '../takeovers/tools.js';

export const FOLDER = fileURLToPath(new URL('../../../testdata/transcripts/', import.meta.url));

/** In virtual time. */
const COMMAND_MS_MAX = 600_000;

interface RunOptions {
  /** The user's answers. With some, the input is a terminal. */
  readonly typed?: readonly string[];
  /** The width of standard output, if that is a terminal. Progress is still shown as in a pipe. */
  readonly columns?: number;
  /** Acts once the command has printed something that matches `after`. */
  readonly meanwhile?: { readonly after: RegExp; readonly act: (pressCtrlC: () => Promise<void>) => unknown };
  /** Replaces parts of the command's surroundings, such as its variables or ssh. */
  readonly world?: Partial<Omit<World, 'terminal'>>;
}

/**
 * A test that compares what a scene prints with `testdata/transcripts/NAME.txt`. With DIALOGUE_WRITE=1 it writes that.
 *
 * @example
 * transcript('deploy-unchanged', async (scene) => {
 *   scene.checkOut(checkoutOf());
 *   await scene.prepare('stack deploy shop --yes');
 *   scene.say('Nothing has changed since the last deployment.');
 *   await scene.run('stack deploy shop');
 * });
 */
export function transcript(name: string, play: (scene: Scene) => Promise<void>): void {
  it(name, async () => {
    const scene = new Scene(await new ComposeSwarm().start());
    await play(scene);
    expectTranscript(name, scene.text);
  });
}

export function expectTranscript(name: string, text: string): void {
  const path = `${FOLDER}${name}.txt`;
  if (IS_WRITING) writeFileSync(path, text);
  expect(text).toBe(readFileSync(path, 'utf8'));
}

/** A command with what it has printed, and an exit code other than 0. */
export function entryOf(line: string, { code, text }: Outcome): string {
  return `$ swarmctl ${line}\n${text}${code === 0 ? '' : `[exit code ${code}]\n`}`;
}

/** A user on the manager m1 of a simulated swarm with the workers w2 and w3. Backups and restores work. */
export class Scene {
  /** Adds to the behaviour of a task, or of a job of a backup. */
  script: (task: Task) => SimScript = () => ({});
  readonly #blocks: string[] = [];
  #comment = '';

  constructor(readonly swarm: ComposeSwarm) {
    const repository = new Repository(swarm);
    swarm.script = (task) => ({ ...repository.scriptOf(task), ...this.script(task) });
  }

  get text(): string {
    return this.#blocks.join('\n');
  }

  /** Puts a Compose project into the user's current folder. */
  checkOut(checkout: Checkout): void {
    this.swarm.checkOut(checkout, CURRENT_DIRECTORY);
  }

  /** Tells the reader what has happened before the next command. */
  say(comment: string): void {
    this.#comment += `# ${comment}\n`;
  }

  /** Runs a command that must succeed, and leaves it out of the transcript. */
  async prepare(line: string): Promise<void> {
    const { code, text } = await this.#perform(line, {});
    expect(code, `swarmctl ${line}\n${text}`).toBe(0);
  }

  /** Runs a command, and records both of its outputs in their order. */
  async run(line: string, options: RunOptions = {}): Promise<Outcome> {
    const outcome = await this.#perform(line, options);
    this.#blocks.push(this.#comment + entryOf(line, outcome));
    this.#comment = '';
    return outcome;
  }

  async #perform(line: string, { typed = [], columns, meanwhile, world }: RunOptions): Promise<Outcome> {
    const { cluster, shell } = this.swarm;
    const absolute = (path: string): string => posix.resolve(CURRENT_DIRECTORY, path);
    const files = { disk: new SimDisk(), random: cluster.random.fork(), crypto: SIM_BACKUP_CRYPTO, absolute };
    const command = shell.swarmctl(line.split(' '), {
      files,
      environment: {},
      ...world,
      terminal: Object.assign(terminalWith(typed), { columns }),
    });
    if (meanwhile !== undefined) {
      await cluster.until(
        () => meanwhile.after.test(command.text),
        COMMAND_MS_MAX,
        `${line} prints ${meanwhile.after}`,
      );
      await meanwhile.act(() => command.interrupt(false));
    }
    await cluster
      .until(() => command.isOver, COMMAND_MS_MAX, line)
      .catch((cause: unknown) => {
        throw new Error(`swarmctl ${line} has not ended:\n${command.text}`, { cause });
      });
    return command.end();
  }
}

function terminalWith(typed: readonly string[]): FakeTerminal {
  const terminal = new FakeTerminal();
  const answers = [...typed];
  terminal.isInputTyped = typed.length > 0;
  terminal.readLine = async (prompt) => {
    const answer = answers.shift() ?? '';
    await terminal.writeError(`${prompt}${answer}\n`);
    return answer;
  };
  return terminal;
}
