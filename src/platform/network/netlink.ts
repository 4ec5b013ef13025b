import { closeSync, read, readSync, write, writeSync } from 'node:fs';
import { getSystemErrorName, promisify } from 'node:util';

import type { NativeSockets } from './native-sockets.js';
import type { Namespace } from './tools.js';

/** The numbers in this file and its users come from Linux's headers. Both supported processors are little-endian. */
export const NETLINK_ROUTE = 0;
export const NETLINK_NETFILTER = 12;

const HEADER_BYTES = 16;
const NLMSG_ERROR = 2;
const NLMSG_DONE = 3;
const NLM_F_REQUEST = 0x1;
const NLM_F_ACK = 0x4;
const NLM_F_DUMP = 0x300;

/** The kernel puts at most 32 KiB into a datagram of a list. */
const DATAGRAM_BYTES_MAX = 65_536;
const RECEIVED = Buffer.allocUnsafeSlow(DATAGRAM_BYTES_MAX);

/** A message of netlink, the protocol in which the kernel tells about its networks. */
export interface Message {
  readonly type: number;
  /** The socket whose request has caused the message. 0 if the kernel has acted on its own, or does not tell. */
  readonly requester: number;
  readonly body: Buffer;
}

export interface Query {
  readonly protocol: number;
  readonly type: number;
  /** Whether it asks for all objects of a type, instead of one. */
  readonly isList: boolean;
  readonly body: Buffer;
}

/** Asks on this thread, so it suits only queries that wait for no lock. Undefined if the object does not exist. */
export function askKernel(native: NativeSockets, namespace: Namespace, query: Query): readonly Message[] | undefined {
  const socket = native.netlink(namespace, query.protocol);
  try {
    writeSync(socket, encode(query));
    const messages: Message[] = [];
    while (!isComplete(messages)) messages.push(...receive(socket));
    return answerIn(messages);
  } finally {
    closeSync(socket);
  }
}

/** Asks on another thread. Queries about devices and routes wait while any program changes one. */
export async function askKernelInBackground(
  native: NativeSockets,
  namespace: Namespace,
  query: Query,
): Promise<readonly Message[] | undefined> {
  const socket = native.netlink(namespace, query.protocol);
  try {
    await promisify(write)(socket, encode(query));
    const messages: Message[] = [];
    const buffer = Buffer.allocUnsafe(DATAGRAM_BYTES_MAX);
    while (!isComplete(messages)) {
      const { bytesRead } = await promisify(read)(socket, buffer, 0, buffer.length, null);
      messages.push(...messagesIn(Buffer.from(buffer.subarray(0, bytesRead))));
    }
    return answerIn(messages);
  } finally {
    closeSync(socket);
  }
}

/** The messages of the next datagram. Throws EAGAIN if none waits, and ENOBUFS if some were dropped. */
export function receive(socket: number): readonly Message[] {
  return messagesIn(Buffer.from(RECEIVED.subarray(0, readSync(socket, RECEIVED))));
}

export function messagesIn(datagram: Buffer): readonly Message[] {
  const messages: Message[] = [];
  for (let start = 0; start + HEADER_BYTES <= datagram.length; ) {
    const length = Math.max(datagram.readUInt32LE(start), HEADER_BYTES);
    messages.push({
      type: datagram.readUInt16LE(start + 4),
      requester: datagram.readUInt32LE(start + 12),
      body: datagram.subarray(start + HEADER_BYTES, start + length),
    });
    start += padded(length);
  }
  return messages;
}

export function textAttribute(type: number, text: string): Buffer {
  const length = 4 + Buffer.byteLength(text) + 1;
  const attribute = Buffer.alloc(padded(length));
  attribute.writeUInt16LE(length, 0);
  attribute.writeUInt16LE(type, 2);
  attribute.write(text, 4);
  return attribute;
}

function encode({ type, isList, body }: Query): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(HEADER_BYTES + body.length, 0);
  header.writeUInt16LE(type, 4);
  header.writeUInt16LE(NLM_F_REQUEST | (isList ? NLM_F_DUMP : NLM_F_ACK), 6);
  return Buffer.concat([header, body]);
}

/** The last message of an answer holds its error number, or 0. */
function isComplete(messages: readonly Message[]): boolean {
  const type = messages.at(-1)?.type;
  return type === NLMSG_ERROR || type === NLMSG_DONE;
}

function answerIn(messages: readonly Message[]): readonly Message[] | undefined {
  const code = messages.at(-1)?.body.readInt32LE(0) ?? 0;
  if (code === 0) return messages.slice(0, -1);
  const name = getSystemErrorName(code);
  if (name === 'ENOENT') return undefined;
  throw new Error(`netlink ${name}`);
}

function padded(length: number): number {
  return Math.ceil(length / 4) * 4;
}
