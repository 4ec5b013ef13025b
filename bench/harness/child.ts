import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';

import type { NetworkNamespace } from './network-namespace.js';
import { checkPriority } from './priority.js';
import { numberIn } from './processes.js';

/** Time until a stopping process is killed, in milliseconds. */
const STOP_MS = 20_000;

/** Clock ticks per second in /proc. All current Linux systems use this value. */
const TICKS_PER_SECOND = 100;

const KIB_PER_MIB = 1024;

/** These are stopped whenever this program ends. */
const running = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of running) child.kill('SIGTERM');
});

export function stopAtEnd(child: ChildProcess): void {
  running.add(child);
  child.once('exit', () => running.delete(child));
}

/**
 * Ends the programs first, because they still write into the directory that is removed at the exit.
 * Returns a signal that aborts when that begins.
 */
export function stopOnSignals(): AbortSignal {
  const stopping = new AbortController();
  const stop = async (code: number): Promise<void> => {
    if (stopping.signal.aborted) return;
    stopping.abort();
    // What they were asked fails now.
    process.on('uncaughtException', () => undefined);
    await Promise.all([...running].map(stopProcess));
    process.exit(code);
  };
  process.on('SIGINT', () => void stop(130));
  for (const event of ['SIGTERM', 'disconnect']) process.on(event, () => void stop(143));
  return stopping.signal;
}

async function stopProcess(child: ChildProcess): Promise<void> {
  const exit = once(child, 'exit');
  child.kill('SIGTERM');
  using _timer = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
  await exit;
}

/** Resource usage of a process. */
export interface Usage {
  readonly cpuSeconds: number;
  readonly rssMib: number;
}

/** A process under measurement. */
export class Child implements AsyncDisposable {
  private constructor(
    readonly process: ChildProcess,
    readonly name: string,
  ) {}

  /** @param logPath file for the process's output. */
  static async start(
    name: string,
    command: readonly [string, ...string[]],
    options: {
      readonly namespace: NetworkNamespace;
      readonly logPath: string;
      /** Leaves out the channel for {@link ask}, which delays the start of Node.js. */
      readonly isSilent?: boolean;
      readonly environment?: Readonly<Record<string, string>>;
    },
  ): Promise<Child> {
    const log = await open(options.logPath, 'a');
    try {
      const [program, ...args] = options.namespace.command(command);
      const child = spawn(program, args, {
        stdio: ['ignore', log.fd, log.fd, options.isSilent === true ? 'ignore' : 'ipc'],
        env: { ...process.env, ...options.environment },
        serialization: 'advanced',
      });
      child.on('error', () => undefined);
      stopAtEnd(child);
      return new Child(child, name);
    } finally {
      await log.close();
    }
  }

  get running(): boolean {
    return this.process.exitCode === null && this.process.signalCode === null && this.process.pid !== undefined;
  }

  usage(): Usage {
    const stat = readFileSync(`/proc/${this.process.pid}/stat`, 'latin1');
    // The name is in parentheses and may have blanks. The fields after it start with the third.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const ticks = Number(fields[11]) + Number(fields[12]);
    const pid = Number(this.process.pid);
    return {
      cpuSeconds: ticks / TICKS_PER_SECOND,
      rssMib: numberIn(pid, 'status', 'VmRSS') / KIB_PER_MIB,
    };
  }

  /** Sends a message and resolves with the next reply. */
  async ask<T>(message: object): Promise<T> {
    const answered = new AbortController();
    const answer = once(this.process, 'message', { signal: answered.signal });
    const gone = once(this.process, 'exit', { signal: answered.signal }).then(() => {
      throw new Error(`${this.name} ended before it answered`);
    });
    gone.catch(() => undefined);
    this.process.send(message);
    try {
      const [value] = (await Promise.race([answer, gone])) as [T];
      return value;
    } finally {
      answered.abort();
    }
  }

  /** Kills the process with SIGKILL and waits. */
  async kill(): Promise<void> {
    if (!this.running) return;
    const exit = once(this.process, 'exit');
    this.process.kill('SIGKILL');
    await exit;
  }

  /** Throws if the process has another priority than the benchmark. */
  checkPriority(): void {
    if (this.running) checkPriority([Number(this.process.pid)]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      this.checkPriority();
    } finally {
      if (this.running) await stopProcess(this.process);
    }
  }
}
