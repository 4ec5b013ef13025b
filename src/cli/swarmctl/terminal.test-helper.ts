import type { DataLoss } from '../../api/index.js';
import type { Terminal } from './terminal.js';
import { UsageError } from './usage-error.js';

/** With these variables swarmctl does not wrap its lines, so tests can match whole sentences. */
export const UNWRAPPED = { COLUMNS: '10000' };

/** A terminal in memory. */
export class FakeTerminal implements Terminal {
  columns: number | undefined;
  errorColumns: number | undefined;
  isInputTyped = false;
  input = '';
  readonly files = new Map<string, string | Uint8Array>();
  out = '';
  err = '';
  /** Those that the user has been warned of. */
  readonly losses: DataLoss[] = [];

  readonly size = undefined;

  onResize(): Disposable {
    return { [Symbol.dispose]: () => undefined };
  }

  openInput(): AsyncIterable<Uint8Array> & Disposable {
    return Object.assign(ReadableStream.from([Buffer.from(this.input)]), { [Symbol.dispose]: () => undefined });
  }

  async write(data: string | Uint8Array): Promise<void> {
    this.out += typeof data === 'string' ? data : new TextDecoder().decode(data);
  }

  async writeError(data: string | Uint8Array): Promise<void> {
    this.err += typeof data === 'string' ? data : new TextDecoder().decode(data);
  }

  lossShown(loss: DataLoss): void {
    this.losses.push(loss);
  }

  /** Lines that the user types. */
  typed: string[] = [];

  async readHidden(prompt: string): Promise<string> {
    this.err += `${prompt}\n`;
    return this.typed.shift() ?? '';
  }

  async readInput(): Promise<Uint8Array> {
    return new TextEncoder().encode(this.input);
  }

  readLine(...asked: Parameters<FakeTerminal['readHidden']>): Promise<string> {
    return this.readHidden(...asked);
  }

  async readFile(path: string): Promise<Uint8Array> {
    const content = this.files.get(path);
    if (content === undefined) throw new UsageError(`cannot read ${path}: no such file`);
    return typeof content === 'string' ? new TextEncoder().encode(content) : content;
  }
}
