import { errorText } from '../../../base/index.js';
import { frameParts } from '../../rpc/frames.js';
import { readFully, writeFully } from '../descriptors.js';
import { SystemCalls } from '../system-calls.js';
import { ChangeReceiver } from './change-receiver.js';
import { ChangeSender } from './change-sender.js';
import { decodeChanges, encodeChange } from './changes.js';
import { FRAME, FRAME_BYTES_MAX, PASS, type Message, type Role } from './protocol.js';

const STDIN = 0;
const STDOUT = 1;

const PROGRESS_PERIOD_MS = 250;

/** Serves one end of a move, until its input ends or its output is closed. */
export function serveMove(role: Role, directory: string): void {
  const output = new Output();
  try {
    const system = SystemCalls.load();
    if (system === undefined) throw new Error('the library Koffi is missing: install swarmd again');
    (role === 'send' ? send : receive)(directory, system, output);
  } catch (error) {
    output.tell({ error: errorText(error) });
  }
}

function send(directory: string, system: SystemCalls, output: Output): void {
  using sender = new ChangeSender(directory, {
    system,
    nowMs: Date.now,
    progress: (bytes, totalBytes) => output.progress(bytes, totalBytes),
    send: (change, data) => {
      for (const part of encodeChange(change, data)) output.write(part);
      // A message pushes the change through all buffers, so that both nodes scan at the same time.
      if (change.kind === 'verify') output.tell({ bytes: 0, totalBytes: 0 });
    },
  });
  for (const pass = Buffer.alloc(1); fill(pass); ) output.end(sender.pass(pass[0] === PASS.final));
}

function receive(directory: string, system: SystemCalls, output: Output): void {
  using receiver = new ChangeReceiver(directory, {
    system,
    progress: () => output.progress(0, 0),
    onEnd: (digest) => output.end(digest),
  });
  for (const [change, data] of decodeChanges(fill)) receiver.apply(change, data);
}

function fill(buffer: Buffer): boolean {
  return readFully(STDIN, buffer, null) === buffer.length;
}

class Output {
  readonly #frame = Buffer.alloc(FRAME_BYTES_MAX, FRAME.changes);
  #length = 1;
  #progress = { bytes: 0, totalBytes: 0 };
  #toldMs = 0;

  write(data: Uint8Array): void {
    for (let at = 0; at < data.length; ) {
      const part = data.subarray(at, at + FRAME_BYTES_MAX - this.#length);
      this.#frame.set(part, this.#length);
      at += part.length;
      this.#length += part.length;
      if (this.#length === FRAME_BYTES_MAX) this.#flush();
    }
  }

  progress(bytes: number, totalBytes: number): void {
    this.#progress = { bytes, totalBytes };
    if (Math.abs(Date.now() - this.#toldMs) >= PROGRESS_PERIOD_MS) this.tell(this.#progress);
  }

  end(digest: string): void {
    this.tell({ ...this.#progress, digest });
  }

  tell(message: Message): void {
    this.#flush();
    writeFrame(Buffer.concat([Buffer.of(FRAME.message), Buffer.from(JSON.stringify(message))]));
    this.#toldMs = Date.now();
  }

  #flush(): void {
    if (this.#length > 1) writeFrame(this.#frame.subarray(0, this.#length));
    this.#length = 1;
  }
}

function writeFrame(frame: Uint8Array): void {
  for (const part of frameParts(frame)) writeFully(STDOUT, part, null);
}
