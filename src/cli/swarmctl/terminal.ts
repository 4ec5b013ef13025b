/** Why a connection to a socket fails. */
export interface SocketProblem {
  /** In plain words for the user. */
  readonly cause: string;
  /** Whether the user lacks the permission to connect. */
  readonly isDenied: boolean;
}

export interface WindowSize {
  readonly rows: number;
  readonly columns: number;
}

/** Input and output of a command. `process-terminal.ts` has the real one. */
export interface Terminal {
  /** Width of standard output; undefined if it is no terminal. */
  readonly columns: number | undefined;
  /** Width of standard error; undefined if it is no terminal. */
  readonly errorColumns: number | undefined;
  /** Whether standard input is a terminal. */
  readonly isInputTyped: boolean;
  /** Size of standard output; undefined if it is no terminal. */
  readonly size: WindowSize | undefined;
  onResize(listener: (size: WindowSize) => void): Disposable;
  /** Standard input as it comes, until disposed. `isRaw`: a terminal passes on every key, without echo. */
  openInput(isRaw: boolean): AsyncIterable<Uint8Array> & Disposable;
  /** Writes to standard output. Resolves when the data is flushed. */
  write(data: string | Uint8Array): Promise<void>;
  writeError(data: string | Uint8Array): Promise<void>;
  /** Reads standard input to its end. Throws a UsageError if it exceeds `bytesMax`. */
  readInput(bytesMax: number): Promise<Uint8Array>;
  /** Prompts for a line without echo. Only if {@link isInputTyped}. */
  readHidden(prompt: string, signal: AbortSignal): Promise<string>;
  /** The same with echo. */
  readLine(prompt: string, signal: AbortSignal): Promise<string>;
  /** Reads a file. Throws a UsageError if it is unreadable or exceeds `bytesMax`. */
  readFile(path: string, bytesMax: number): Promise<Uint8Array>;
}
