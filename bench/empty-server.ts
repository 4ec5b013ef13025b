/**
 * Answers each request after one synced write of its body. Its arguments are a socket, a file and a kind: as `keeper`,
 * it also does what no manager can leave out for a config.
 */
import { constants, openSync, write, writeSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';

import { raisePriority } from '../src/platform/priority.js';

/** Written in advance, so that records do not change the length of the file. They begin anew at its end. */
const FILE_BYTES = 2 ** 20;

// As swarmd does, or this would be no floor beside busy programs.
raisePriority();

const [socketPath, path = '', kind] = process.argv.slice(2);
const keeper = kind === 'keeper' ? await import('./config-keeper.js') : undefined;
let file: number | undefined;
let end = 0;

function open(): number {
  const opened = openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_DSYNC);
  writeSync(opened, new Uint8Array(FILE_BYTES));
  return opened;
}

function store(body: Buffer, response: ServerResponse): void {
  const { record, text } = keeper?.keep(body, response) ?? { record: body, text: 'OK' };
  file ??= open();
  if (end + record.length > FILE_BYTES) end = 0;
  write(file, record, 0, record.length, end, (error) => {
    response.statusCode = error === null ? 201 : 500;
    response.end(text);
  });
  end += record.length;
}

function answer(request: IncomingMessage, response: ServerResponse): void {
  const chunks: Buffer[] = [];
  request.on('data', (chunk: Buffer) => chunks.push(chunk));
  request.on('end', () => (chunks.length === 0 ? response.end('OK') : store(Buffer.concat(chunks), response)));
}

createServer(answer).listen(socketPath);
