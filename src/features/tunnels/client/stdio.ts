export interface WindowSize {
  readonly rows: number;
  readonly columns: number;
}

/** The user's standard input, output and error. */
export interface Stdio {
  /** Size of standard output; undefined if it is no terminal. */
  readonly size: WindowSize | undefined;
  onResize(listener: (size: WindowSize) => void): Disposable;
  /** Standard input as it comes, until disposed. `isRaw`: a terminal passes on every key, without echo. */
  openInput(isRaw: boolean): AsyncIterable<Uint8Array> & Disposable;
  /** Writes to standard output. Resolves when the data is flushed. */
  write(data: string | Uint8Array): Promise<void>;
  writeError(data: string | Uint8Array): Promise<void>;
}
