import { KEY_BYTES_MAX, type TerminalInput, type TerminalSize } from '../model/terminal.js';
import { repeated, send } from './api.js';

/** Keys that may wait, as after a long paste. */
const WAITING_BYTES_MAX = 1024 * 1024;

/** Sends keys one request at a time, so that they arrive in order. Each request also tells the current size. */
export class KeySender {
  /** One character for each byte. */
  #waiting = '';
  #isDue = false;
  #isSending = false;
  #seq = 0;
  #id: string | undefined;

  constructor(
    private readonly size: () => TerminalSize,
    private readonly onFailure: (error: unknown) => void,
  ) {}

  /** Keys wait until this is called. */
  start(id: string): void {
    this.#id = id;
    this.add('');
  }

  /** Returns false, and takes none of the bytes, if too many would wait. */
  add(bytes: string): boolean {
    if (this.#waiting.length + bytes.length > WAITING_BYTES_MAX) return false;
    this.#waiting += bytes;
    this.#isDue = true;
    if (!this.#isSending && this.#id !== undefined) this.#sendAll(this.#id).catch(this.onFailure);
    return true;
  }

  /** After a failure nothing more is sent: a command must not run with a piece missing. */
  async #sendAll(id: string): Promise<void> {
    this.#isSending = true;
    while (this.#isDue) {
      const keys = btoa(this.#waiting.slice(0, KEY_BYTES_MAX));
      const input: TerminalInput = { id, seq: ++this.#seq, keys, ...this.size() };
      this.#waiting = this.#waiting.slice(KEY_BYTES_MAX);
      this.#isDue = this.#waiting !== '';
      await repeated(() => send('/terminal/input', input));
    }
    this.#isSending = false;
  }
}
