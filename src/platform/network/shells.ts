import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import type { Socket } from 'node:net';

import { SECOND_MS, shellQuoted } from '../../base/index.js';

/** All idle shells end this long after the first has become idle. */
const IDLE_MS = 10 * SECOND_MS;

export interface ShellOptions {
  readonly env: NodeJS.ProcessEnv;
  /** A program is killed after this time, with its children. */
  readonly timeoutMs: number;
}

export interface ShellResult {
  readonly output: string;
  /** The text on standard error. */
  readonly errors: string;
  /** The exit code, or the signal that has ended the shell. */
  readonly end: number | NodeJS.Signals;
}

/**
 * Starts programs from small shells that wait for the next one. Node.js would copy its page tables for each program,
 * which blocks it and costs more than most of them do. No program waits for another.
 */
export class Shells {
  /** The latest last. */
  #idle: Shell[] = [];
  #willRetire = false;

  constructor(private readonly options: ShellOptions) {}

  /** The input is in no list of arguments and in no file, so it may hold keys. Rejects if no shell starts. */
  async run(command: readonly string[], input: string): Promise<ShellResult> {
    this.#idle = this.#idle.filter(({ isAlive }) => isAlive);
    const shell = this.#idle.pop() ?? new Shell(this.options);
    const words = command.map(shellQuoted).join(' ');
    const outcome = await shell.run(
      input === '' ? `${words} </dev/null` : `printf %s ${shellQuoted(input)} | ${words}`,
    );
    this.#idle.push(shell);
    if (!this.#willRetire) {
      this.#willRetire = true;
      setTimeout(() => this.#retire(), IDLE_MS).unref();
    }
    return outcome;
  }

  #retire(): void {
    this.#willRetire = false;
    for (const shell of this.#idle.splice(0)) shell.end();
  }
}

/** Runs one line at a time. It ends with its input, and so with this process, which it does not keep alive. */
class Shell {
  isAlive = true;
  /** Follows what a program has written, on both streams. */
  readonly #mark = randomUUID();
  readonly #child: ChildProcessWithoutNullStreams;
  #texts = { output: '', errors: '' };
  #running: PromiseWithResolvers<ShellResult> | undefined;

  constructor(private readonly options: ShellOptions) {
    const child = spawn('sh', [], { env: options.env, detached: true });
    this.#child = child;
    child.on('error', (error) => this.#running?.reject(error));
    child.on('exit', () => (this.isAlive = false));
    child.on('close', (code, signal) => this.#running?.resolve({ ...this.#texts, end: signal ?? (code || 1) }));
    child.stdin.on('error', () => undefined);
    child.stdout.setEncoding('utf8').on('data', (text: string) => this.#take('output', text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => this.#take('errors', text));
    for (const part of [child, child.stdin, child.stdout, child.stderr]) (part as Socket).unref();
  }

  async run(line: string): Promise<ShellResult> {
    this.#texts = { output: '', errors: '' };
    this.#running = Promise.withResolvers();
    this.#child.stdin.write(`${line}; printf %3d${this.#mark} $?; printf ${this.#mark} >&2\n`);
    using _ = setTimeout(() => this.#kill(), this.options.timeoutMs);
    return await this.#running.promise;
  }

  end(): void {
    this.#child.stdin.end();
  }

  #take(stream: 'output' | 'errors', text: string): void {
    this.#texts[stream] += text;
    const { output, errors } = this.#texts;
    if (!errors.endsWith(this.#mark) || !output.endsWith(this.#mark)) return;
    const codeAt = -this.#mark.length - 3;
    const end = Number(output.slice(codeAt, codeAt + 3));
    this.#running?.resolve({ output: output.slice(0, codeAt), errors: errors.slice(0, -this.#mark.length), end });
  }

  #kill(): void {
    this.isAlive = false;
    this.#running?.resolve({ ...this.#texts, end: 'SIGKILL' });
    try {
      if (this.#child.pid !== undefined) process.kill(-this.#child.pid, 'SIGKILL');
    } catch {
      // They have all ended meanwhile.
    }
  }
}
