import { writeSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';

import type { WindowSize } from '../../features/tunnels/client/stdio.js';
import { causeOf, readFileUpTo, readUpTo } from '../../platform/storage/user-paths.js';
import type { Terminal } from './terminal.js';

/** The terminal or pipes of this process. */
export class ProcessTerminal implements Terminal {
  /** @param program name of the program, for messages. */
  constructor(program = 'swarmctl') {
    // The reader of our output may close the pipe early, as `head` does. That is not an error.
    process.stdout.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EPIPE') process.exit(0);
      writeSync(process.stderr.fd, `${program}: cannot write to standard output: ${causeOf(error)}\n`);
      process.exit(1);
    });
    process.stderr.on('error', () => process.exit(1));
  }

  get columns(): number | undefined {
    return process.stdout.isTTY ? process.stdout.columns : undefined;
  }

  get errorColumns(): number | undefined {
    return process.stderr.isTTY ? process.stderr.columns : undefined;
  }

  get isInputTyped(): boolean {
    return process.stdin.isTTY;
  }

  get size(): WindowSize | undefined {
    const { isTTY, rows, columns } = process.stdout;
    return isTTY ? { rows, columns } : undefined;
  }

  onResize(listener: (size: WindowSize) => void): Disposable {
    const { stdout } = process;
    const tell = (): void => listener({ rows: stdout.rows, columns: stdout.columns });
    stdout.on('resize', tell);
    return { [Symbol.dispose]: () => stdout.off('resize', tell) };
  }

  openInput(isRaw: boolean): AsyncIterable<Uint8Array> & Disposable {
    const { stdin } = process;
    if (isRaw && stdin.isTTY) stdin.setRawMode(true);
    return {
      [Symbol.asyncIterator]: () => stdin.iterator({ destroyOnReturn: false }),
      [Symbol.dispose]: () => {
        if (stdin.isRaw) stdin.setRawMode(false);
        stdin.destroy();
      },
    };
  }

  write(data: string | Uint8Array): Promise<void> {
    return written(process.stdout, data);
  }

  writeError(data: string | Uint8Array): Promise<void> {
    return written(process.stderr, data);
  }

  readInput(bytesMax: number): Promise<Uint8Array> {
    return readUpTo(process.stdin, 'standard input', bytesMax);
  }

  async readHidden(prompt: string, signal: AbortSignal): Promise<string> {
    const { stdin, stderr } = process;
    // Prompt on standard error, so that standard output can be redirected to a file.
    const lines = createInterface({
      input: stdin,
      output: new Writable({ write: (_data, _encoding, done) => done() }),
      terminal: true,
    });
    // In raw mode, Ctrl-C arrives as a key press instead of a signal.
    lines.on('SIGINT', () => process.kill(process.pid, 'SIGINT'));
    try {
      stderr.write(prompt);
      return await lines.question('', { signal });
    } finally {
      stderr.write('\n');
      lines.close();
    }
  }

  async readLine(prompt: string, signal: AbortSignal): Promise<string> {
    const lines = createInterface({ input: process.stdin, terminal: false, signal });
    process.stderr.write(prompt);
    const line = await lines[Symbol.asyncIterator]().next();
    lines.close();
    signal.throwIfAborted();
    return line.done === true ? '' : line.value;
  }

  readonly readFile = readFileUpTo;
}

function written(stream: NodeJS.WriteStream, data: string | Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    stream.write(data, () => resolve());
  });
}
