/**
 * Answers each request after one synced write of its body. Its arguments are a socket, a file and a kind: as `blocking`,
 * it waits for the disk on its own thread.
 */
import { constants, openSync, write, writeSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';

/** Written in advance, so that records do not change the length of the file. They begin anew at its end. */
const FILE_BYTES = 2 ** 20;

const [socketPath, path = '', kind] = process.argv.slice(2);
let file: number | undefined;
let end = 0;

function open(): number {
  const opened = openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_DSYNC);
  writeSync(opened, new Uint8Array(FILE_BYTES));
  return opened;
}

function store(record: Buffer, response: ServerResponse): void {
  file ??= open();
  if (end + record.length > FILE_BYTES) end = 0;
  const at = end;
  end += record.length;
  const stored = (error: Error | null): void => {
    response.statusCode = error === null ? 201 : 500;
    response.end('OK');
  };
  if (kind !== 'blocking') return write(file, record, 0, record.length, at, stored);
  writeSync(file, record, 0, record.length, at);
  stored(null);
}

function answer(request: IncomingMessage, response: ServerResponse): void {
  const chunks: Buffer[] = [];
  request.on('data', (chunk: Buffer) => chunks.push(chunk));
  request.on('end', () => (chunks.length === 0 ? response.end('OK') : store(Buffer.concat(chunks), response)));
}

createServer(answer).listen(socketPath);
