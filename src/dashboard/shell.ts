import { Code, errorText, Handoff, SwarmError, untilAborted, within, type Clock } from '../base/index.js';
import { openTask, tunnelEnd, type Tunnel, type TunnelOpener } from '../rpc/index.js';
import type { TerminalEvent, TerminalInput, TerminalSize } from './model/terminal.js';

/** Tells its process id in an escape sequence that terminals ignore. */
const START = String.raw`printf '\033]9999;%s\007' $$; command -v bash >/dev/null && exec bash; exec sh`;
const PID = /^.\]9999;(\d+)\D/;

/** The engine's default would swallow Ctrl-P. */
const DETACH_KEYS = 'ctrl-^,ctrl-@';

/** Proxies close a response that is silent for a minute. */
const KEEP_ALIVE_MS = 20_000;

/** Nobody waits for it, and an election is over by then. */
const HANG_UP_MS = 30_000;

interface ShellDeps {
  readonly tunnels: TunnelOpener;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** A shell in a task, as events for a browser. */
export class Shell {
  readonly events = new Handoff<string>();
  #last = { seq: 0, written: Promise.resolve(true) };
  #isWriting = false;
  #pid: string | undefined;

  private constructor(
    private readonly taskId: string,
    private size: TerminalSize,
    private readonly tunnel: Tunnel,
    private readonly deps: ShellDeps,
  ) {}

  static async open(taskId: string, size: TerminalSize, deps: ShellDeps): Promise<Shell> {
    const terminal = { tty: true, size, takesInput: true, detachKeys: DETACH_KEYS };
    const value = { command: ['sh', '-c', START], env: ['TERM=xterm-256color'], ...terminal };
    return new Shell(taskId, size, await openTask(deps.tunnels, taskId, { case: 'exec', value }, deps.signal), deps);
  }

  /** Passes the output on, as fast as the browser reads it. Never rejects. */
  async run(id: string, title: string): Promise<void> {
    const { clock, signal } = this.deps;
    const close = (): void => this.events.close();
    if (signal.aborted) close();
    signal.addEventListener('abort', close);
    const keepAlive = (): void => {
      void this.events.put(':\n\n').then((isRead) => isRead && (timer = clock.setTimer(KEEP_ALIVE_MS, keepAlive)));
    };
    let timer = clock.setTimer(KEEP_ALIVE_MS, keepAlive);
    await this.#send('title', title);
    await this.#send('open', id);
    await this.#send('end', await this.#passOutput().catch(errorText));
    timer.cancel();
    signal.removeEventListener('abort', close);
    close();
  }

  /** Engines leave a shell running when its client goes away. Never rejects: the node may be what has gone. */
  async hangUp(stop: AbortSignal): Promise<void> {
    if (this.#pid === undefined) return;
    const value = { command: ['sh', '-c', `kill -HUP ${this.#pid}`] };
    await within(this.deps.clock, HANG_UP_MS, stop, async (signal) =>
      tunnelEnd(await openTask(this.deps.tunnels, this.taskId, { case: 'exec', value }, signal)),
    ).catch(() => undefined);
  }

  async type({ seq, keys, rows, columns }: TerminalInput): Promise<void> {
    if (seq === this.#last.seq + 1 && !this.#isWriting) {
      this.#last = { seq, written: this.#write(Buffer.from(keys, 'base64'), { rows, columns }) };
    } else if (seq !== this.#last.seq) {
      throw new SwarmError(Code.ABORTED, `seq: must be ${this.#last.seq + 1}, after the answer to ${this.#last.seq}`);
    }
    await this.#last.written;
  }

  async #write(keys: Uint8Array, size: TerminalSize): Promise<boolean> {
    this.#isWriting = true;
    if (size.rows !== this.size.rows || size.columns !== this.size.columns) await this.tunnel.resize(size);
    this.size = size;
    return await this.tunnel.write(keys).finally(() => (this.#isWriting = false));
  }

  /** Returns why it has ended. */
  async #passOutput(): Promise<string> {
    using tunnel = this.tunnel;
    for await (const part of untilAborted(tunnel.output, this.deps.signal)) {
      if (part.case === 'exitCode') return this.#exited(part.value);
      if (part.case !== 'data') continue;
      const bytes = Buffer.from(part.value);
      this.#pid ??= PID.exec(bytes.toString('latin1'))?.[1];
      if (!(await this.#send('output', bytes.toString('base64')))) break;
    }
    return 'the node closed the terminal';
  }

  #exited(exitCode: number): string {
    const hasRun = this.#pid !== undefined;
    this.#pid = undefined;
    if (!hasRun) return `sh did not start; to run another program: swarmctl task exec ${this.taskId} PROGRAM`;
    return `the shell ended with exit code ${exitCode}${exitCode === 137 ? ': it was killed, or its task has stopped' : ''}`;
  }

  #send(event: TerminalEvent, text: string): Promise<boolean> {
    return this.events.put(`event: ${event}\ndata: ${JSON.stringify(text)}\n\n`);
  }
}
