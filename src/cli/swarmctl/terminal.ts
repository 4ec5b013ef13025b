import type { DataLoss } from '../../api/index.js';
import type { Stdio } from '../../features/tunnels/client/stdio.js';

/** Input and output of a command. `process-terminal.ts` has the real one. */
export interface Terminal extends Stdio {
  /** Width of standard output; undefined if it is no terminal. */
  readonly columns: number | undefined;
  /** Width of standard error; undefined if it is no terminal. */
  readonly errorColumns: number | undefined;
  /** Whether standard input is a terminal. */
  readonly isInputTyped: boolean;
  /** Reads standard input to its end. Throws an ArgumentError if it exceeds `bytesMax`. */
  readInput(bytesMax: number): Promise<Uint8Array>;
  /** Prompts for a line without echo. Only if {@link isInputTyped}. */
  readHidden(prompt: string, signal: AbortSignal): Promise<string>;
  /** The same with echo. */
  readLine(prompt: string, signal: AbortSignal): Promise<string>;
  /** Reads a file. Throws an ArgumentError if it is unreadable or exceeds `bytesMax`. */
  readFile(path: string, bytesMax: number): Promise<Uint8Array>;
  /** Called when the warning of a loss has been written. The simulator's judge takes nothing else for consent. */
  lossShown?(loss: DataLoss): void;
}
