import {
  Code,
  codeName,
  errorText,
  SwarmError,
  toSwarmError,
  type Clock,
  type Disk,
  type Logger,
  type Timer,
} from '../../../base/index.js';
import { LogFiles } from './log-files.js';

/** The user name that is logged for clients of swarmd's sockets. */
export const SOCKET_USER = 'socket';

/** The action that is logged for every read whose answer holds the join tokens. */
export const TOKENS_READ = 'join-token read';

/** The result in the line that is written before a change. */
export const BEGUN = 'begun';

/** How often the file is synced. A power cut loses at most the lines of this time. */
const SYNC_MS = 1_000;

/** The most lines that are kept in memory while the disk fails. */
const WAITING_MAX = 5_000;

/** The longest text in a line. Clients choose names, and must not be able to fill the log with one. */
const TEXT_LENGTH_MAX = 200;

/**
 * The most refusals logged per user and minute, so that a revoked key cannot quickly push its own actions out of the
 * log.
 */
const REFUSALS_MAX = 100;

/** How long the entry of a recurring action also covers its repetitions. */
const RECURRING_MS = 60_000;

/** What a user has done or tried, as the audit log records it. */
export interface AuditEvent {
  readonly user: string;
  readonly address: string;
  readonly action: string;
  readonly object: string;
  /** For the history. It is not written to the log. */
  readonly about?: RequestDetails;
}

/** What a call names, by kind. It holds no values. */
export interface RequestDetails {
  readonly stack?: string;
  readonly volumes?: readonly string[];
  readonly variables?: { readonly set: readonly string[]; readonly removed: readonly string[] };
}

/** A line of the file. Both lines of a change have the same time and number. */
export interface Line extends AuditEvent {
  readonly time: string;
  readonly number: number;
  readonly result: string;
}

export interface AuditObserver {
  /**
   * Called when an action begins, even while the log is off. The function that it returns is called if the action
   * succeeds.
   */
  readonly onBegin?: ((auditEvent: AuditEvent) => () => void) | undefined;
}

interface Deps extends AuditObserver {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Logger;
  readonly isOn: () => boolean;
}

type End = (result: string) => void;

/**
 * The result that is logged for an error. Except for a refusal it is only the code, because the text may quote the
 * request.
 */
export function resultOf(error: unknown): string {
  const { code, message } = toSwarmError(error);
  return code === Code.PERMISSION_DENIED ? `refused: ${message}` : `failed: ${codeName(code)}`;
}

/** What was changed, refused and executed through this manager. */
export class AuditLog {
  readonly #deps: Deps;
  readonly #files: LogFiles;
  readonly #waiting: string[] = [];
  #refusals = { minute: 0, counts: new Map<string, number>() };
  /** When each recurring action was last logged. */
  readonly #recurring = new Map<string, number>();
  #work = Promise.resolve();
  #sync: Timer | undefined;
  #failure: string | undefined;
  #number = 0;
  #isClosed = false;

  constructor(stateDir: string, deps: Deps) {
    this.#deps = deps;
    this.#files = new LogFiles(stateDir, deps.disk);
  }

  get isOn(): boolean {
    return !this.#isClosed && this.#deps.isOn();
  }

  /** Logs the beginning of an action. It never waits or fails, because the sockets must work on a full disk. */
  begin(auditEvent: AuditEvent): End {
    const end = this.#entry(auditEvent);
    end(BEGUN);
    const succeeded = this.#deps.onBegin?.(auditEvent);
    return (result) => {
      end(result);
      if (result === 'ok') succeeded?.();
    };
  }

  /**
   * Logs the beginning of a user's action, and waits until that is in the file. @throws SwarmError Unavailable
   * otherwise.
   */
  async beginOrRefuse(auditEvent: AuditEvent): Promise<End> {
    const end = this.begin(auditEvent);
    await this.requireWritten().catch((error: unknown) => {
      end('refused: the audit log could not be written');
      throw error;
    });
    return end;
  }

  /** @throws SwarmError Unavailable unless the lines so far are in the file. */
  async requireWritten(): Promise<void> {
    const failure = await this.flush();
    if (failure === undefined) return;
    throw new SwarmError(
      Code.UNAVAILABLE,
      `this manager cannot write its audit log, and accepts no changes from users: ${failure}; use another manager, or free its disk`,
    );
  }

  /** Logs an action, unless the same was logged within the last minute. */
  once(auditEvent: AuditEvent, result: string): void {
    if (!this.isOn) return;
    const key = JSON.stringify([auditEvent, result]);
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [other, atMs] of this.#recurring) if (nowMs - atMs >= RECURRING_MS) this.#recurring.delete(other);
    if (this.#recurring.has(key)) return;
    this.#recurring.set(key, nowMs);
    this.#entry(auditEvent)(result);
  }

  refused(auditEvent: AuditEvent, reason: string): void {
    const minute = Math.floor(this.#deps.clock.monotonicMs() / 60_000);
    if (minute !== this.#refusals.minute) this.#refusals = { minute, counts: new Map() };
    const count = (this.#refusals.counts.get(auditEvent.user) ?? 0) + 1;
    this.#refusals.counts.set(auditEvent.user, count);
    if (count > REFUSALS_MAX) return;
    this.#entry(auditEvent)(
      `refused: ${count < REFUSALS_MAX ? reason : 'further refusals in this minute are not logged'}`,
    );
  }

  /** Waits for the lines so far. Returns why they could not be written. */
  async flush(): Promise<string | undefined> {
    await this.#work;
    return this.#failure;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#sync?.cancel();
    this.#enqueue(() => this.#files.close());
    await this.#work;
  }

  #entry({ user, address, action, object }: AuditEvent): End {
    const time = new Date(this.#deps.clock.nowMs()).toISOString();
    const line = { time, number: ++this.#number, user: cut(user), address, action: cut(action), object: cut(object) };
    return (result) => {
      if (!this.isOn) return;
      if (this.#waiting.length < WAITING_MAX) {
        this.#waiting.push(`${JSON.stringify({ ...line, result: cut(result) } satisfies Line)}\n`);
      }
      this.#write();
    };
  }

  #write(): void {
    this.#enqueue(async () => {
      const count = this.#waiting.length;
      if (count === 0) return;
      await this.#files.append(this.#waiting.join(''));
      this.#waiting.splice(0, count);
      this.#failure = undefined;
    });
    this.#sync ??= this.#deps.clock.setTimer(SYNC_MS, () => {
      this.#sync = undefined;
      this.#enqueue(() => this.#files.close());
      if (this.#waiting.length > 0) this.#write();
    });
  }

  #enqueue(step: () => Promise<void>): void {
    this.#work = this.#work.then(step).catch((error: unknown) => {
      if (this.#failure === undefined) {
        this.#deps.log.error({ error: errorText(error) }, 'cannot write the audit log: changes by users are refused');
      }
      this.#failure = errorText(error);
    });
  }
}

function cut(text: string): string {
  return (text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text).toWellFormed();
}
