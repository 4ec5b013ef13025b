import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';

import { noteStalls } from '../runner/time-limits.js';
import { waitFor, within, type WaitOptions } from './wait.js';

/** Maximum length of a program's output. Older output is dropped. */
const OUTPUT_CHARS_MAX = 400_000;
/** Timeout for stopping a program. */
const STOP_TIMEOUT_MS = 20_000;

export interface ProgramOptions {
  /** Name in logs and errors. */
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly cwd?: string;
}

/** A background process of a test. It records the output. */
export class Program {
  readonly #options: ProgramOptions;
  #child: ChildProcess | undefined;
  #output = '';
  #ended: Promise<void> = Promise.resolve();

  constructor(options: ProgramOptions) {
    this.#options = options;
  }

  get name(): string {
    return this.#options.name;
  }

  get pid(): number {
    const pid = this.#child?.pid;
    if (pid === undefined) throw new Error(`${this.name} is not running`);
    return pid;
  }

  get isRunning(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  get exitCode(): number | undefined {
    return this.#child?.exitCode ?? undefined;
  }

  /** Standard output and standard error of all runs so far. */
  get output(): string {
    return this.#output;
  }

  start(): void {
    const { command, args, env, cwd } = this.#options;
    const child = spawn(command, args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: cleanEnvironment(env),
      ...(cwd === undefined ? {} : { cwd }),
    });
    this.#child = child;
    const keep = (chunk: Buffer): void => {
      noteStalls(chunk.toString());
      this.#output = (this.#output + chunk.toString()).slice(-OUTPUT_CHARS_MAX);
      // swarmd survives these bugs, but the test run must not.
      if (/a (feature|check) has failed/.test(chunk.toString())) throw new Error(`${this.name}: ${chunk.toString()}`);
    };
    child.stdout.on('data', keep);
    child.stderr.on('data', keep);
    child.on('error', (error) => keep(Buffer.from(`cannot start: ${error.message}\n`)));
    // Do not wait for 'close': child processes may keep the output open.
    this.#ended = once(child, 'exit').then(
      () => undefined,
      () => undefined,
    );
  }

  /** Waits until the output matches the pattern. `from` is the position to start at. */
  async waitForOutput(
    pattern: RegExp,
    { from = 0, ...options }: WaitOptions & { readonly from?: number } = {},
  ): Promise<RegExpExecArray> {
    const what = `${this.name} to say ${String(pattern)}`;
    // The last output may arrive after the end.
    let probesAfterEnd = 0;
    const found = await waitFor(
      what,
      () => pattern.exec(this.#output.slice(from)) ?? (!this.isRunning && ++probesAfterEnd > 5 ? 'ended' : undefined),
      options,
    );
    if (found === 'ended') throw new Error(`waited for ${what}, but it ended: ${this.#output.slice(-2_000)}`);
    return found;
  }

  /** Waits until the program ends by itself. Returns the exit code, or -1 after a signal. */
  async end(timeoutMs = STOP_TIMEOUT_MS): Promise<number> {
    await within(timeoutMs, `the end of ${this.name}`, this.#ended);
    return this.#child?.exitCode ?? -1;
  }

  /** Stops the program and waits. If it does not end in time, it is killed and an error is thrown. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    if (!this.isRunning) return;
    this.#child?.kill(signal);
    try {
      await this.end();
    } catch (error) {
      await this.kill();
      throw error;
    }
  }

  /** Kills the program with SIGKILL and waits. */
  async kill(): Promise<void> {
    if (this.isRunning) this.#child?.kill('SIGKILL');
    await this.end();
  }

  /** Kills the program without waiting, for exit handlers. */
  killNow(): void {
    if (this.isRunning) this.#child?.kill('SIGKILL');
  }
}

/**
 * Docker's programs start faster with fewer garbage collections. There are thousands of starts: an engine starts itself
 * at least three times per container, just to set up the network.
 */
const FEW_COLLECTIONS = { GOGC: '400' };

/** A minimal environment for programs, without the test runner's variables and others that could affect them. */
export function cleanEnvironment(extra: ProgramOptions['env'] = {}): Record<string, string | undefined> {
  const { PATH, HOME, LANG, TMPDIR, TZ } = process.env;
  // swarmctl then wraps no line, so tests can match whole sentences.
  const COLUMNS = '10000';
  return { PATH, HOME, LANG, TMPDIR, TZ, COLUMNS, ...FEW_COLLECTIONS, ...extra };
}
