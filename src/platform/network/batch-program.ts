import { spawn, type ChildProcessByStdio } from 'node:child_process';
import type { Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';

import { Code, SECOND_MS, SwarmError } from '../../base/index.js';
import { checkBatch, inNamespace, TOOL_ENVIRONMENT, TOOL_TIMEOUT_MS } from './tools.js';

/** The program ends after this time without a command. The tasks of a deployment follow each other more closely. */
const IDLE_MS = 5 * SECOND_MS;

/** The tools do not confirm commands. So each batch ends with one that they do not know, and name in their complaint. */
const END_MARK = 'end-of-batch';
const COMPLAINT = new RegExp(`Object "${END_MARK}".*\\nCommand failed -:(\\d+)\\n$`);

type Child = ChildProcessByStdio<Writable, null, Readable>;

/**
 * `ip` or `bridge` in a namespace, which keeps running between batches of commands. Starting it costs far more than
 * the commands for a task do.
 */
export class BatchProgram {
  #child: Child | undefined;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor(
    private readonly namespace: string,
    private readonly tool: 'ip' | 'bridge',
  ) {}

  /** Runs all lines, and then rejects with the first failure, as `runBatch` does. One call at a time. */
  async run(lines: readonly string[]): Promise<void> {
    if (lines.length === 0) return;
    clearTimeout(this.#idleTimer);
    const child = (this.#child ??= this.#start());
    try {
      const errors = await this.#send(child, lines);
      const [complaint = '', markNumber] = COMPLAINT.exec(errors) ?? [];
      checkBatch(this.tool, lines, errors.slice(0, -complaint.length), Number(markNumber) - lines.length);
    } catch (error) {
      this.end();
      throw error;
    }
    this.#idleTimer = setTimeout(() => this.end(), IDLE_MS).unref();
  }

  /**
   * The next batch gets a new program. Call it when a device may have been replaced by one of the same name, because
   * the tools remember the index of each name.
   */
  end(): void {
    clearTimeout(this.#idleTimer);
    this.#child?.stdin.end();
    this.#child = undefined;
  }

  #start(): Child {
    const [program = '', ...args] = inNamespace(this.namespace, [this.tool, '-force', '-batch', '-']);
    const child = spawn(program, args, { env: TOOL_ENVIRONMENT, stdio: ['pipe', 'ignore', 'pipe'], detached: true });
    child.on('error', () => undefined);
    child.on('exit', () => {
      if (this.#child === child) this.#child = undefined;
    });
    child.stdin.on('error', () => undefined);
    child.stderr.setEncoding('utf8');
    for (const part of [child, child.stdin, child.stderr]) (part as Socket).unref();
    return child;
  }

  /** Resolves to the program's error text, up to its complaint about the mark. */
  async #send(child: Child, lines: readonly string[]): Promise<string> {
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    let errors = '';
    const fail = (reason: string): void => reject(new SwarmError(Code.INTERNAL, `${this.tool}: ${reason}`));
    const onText = (text: string): void => {
      errors += text;
      if (COMPLAINT.test(errors)) resolve(errors);
    };
    // After some errors the tools end at once, even with -force.
    const onClose = (code: number | null): void => fail(errors.trim().split('\n')[0] || `ended with exit code ${code}`);
    const timer = setTimeout(() => {
      child.kill('SIGKILL');
      fail('ended with SIGKILL');
    }, TOOL_TIMEOUT_MS);
    child.on('close', onClose).stderr.on('data', onText);
    child.stdin.write(`${[...lines, END_MARK].join('\n')}\n`);
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
      child.off('close', onClose).stderr.off('data', onText);
    }
  }
}
