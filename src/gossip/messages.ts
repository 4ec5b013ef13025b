import { Code, concatBytes, formatIp, parseIp, SwarmError } from '../base/index.js';
import { decompress } from './lzw.js';
import { pack, Unpacker, type Fields } from './msgpack.js';
import type { PeerAddress } from './transport.js';

/** Kinds of messages, by their first byte. Source: memberlist. */
const PING = 0;
const INDIRECT_PING = 1;
const ACK = 2;
const SUSPECT = 3;
const ALIVE = 4;
const DEAD = 5;
const PUSH_PULL = 6;
const COMPOUND = 7;
const USER = 8;
const COMPRESSED = 9;
const NACK = 11;
const CHECKED = 12;
const ERROR = 13;

/** First byte of an encrypted frame. */
export const SEALED = 10;

/** One byte holds the number of messages in a compound message. */
export const COMPOUND_MESSAGES_MAX = 255;
/** Overhead of a compound message, and of each message in it. */
export const COMPOUND_BYTES = 2;
export const COMPOUND_BYTES_EACH = 2;

/** Maximum nesting of messages. */
const DEPTH_MAX = 4;

/** Maximum number of members in one state. */
const MEMBERS_MAX = 100_000;

/** Where to send the answer. Older members omit it; then the answer goes to the datagram's source. */
export interface Origin extends PeerAddress {
  readonly node: string;
}

/** Facts about a member. `address` keeps the received bytes, because members compare those. */
export interface MemberFacts {
  readonly name: string;
  readonly address: Uint8Array;
  readonly port: number;
  readonly meta: Uint8Array;
  readonly incarnation: number;
  /** Protocol versions: minimum, maximum, current; then the same three for the application. */
  readonly versions: Uint8Array;
}

/** A member in a whole state. `state`: 0 alive, 1 suspect, 2 dead, 3 left. */
export interface ListedMember extends MemberFacts {
  readonly state: number;
}

/** Reports that a member does not answer or is gone. A member that names itself has left. */
export interface Accusation {
  readonly node: string;
  readonly incarnation: number;
  readonly from: string;
}

export type MemberMessage =
  | { readonly kind: 'ping'; readonly sequence: number; readonly node: string; readonly origin?: Origin }
  | {
      readonly kind: 'indirect-ping';
      readonly sequence: number;
      readonly node: string;
      readonly target: PeerAddress;
      readonly wantsNack: boolean;
      readonly origin?: Origin;
    }
  | { readonly kind: 'ack'; readonly sequence: number }
  | { readonly kind: 'nack'; readonly sequence: number }
  | ({ readonly kind: 'suspect' } & Accusation)
  | ({ readonly kind: 'dead' } & Accusation)
  | ({ readonly kind: 'alive' } & MemberFacts)
  /** Application data, here updates about networks. */
  | { readonly kind: 'user'; readonly payload: Uint8Array };

/** A message on a connection: one in each direction. */
export type StreamMessage =
  | {
      readonly kind: 'push-pull';
      readonly isJoin: boolean;
      readonly members: readonly ListedMember[];
      readonly userState: Uint8Array;
    }
  | { readonly kind: 'user'; readonly payload: Uint8Array }
  | { readonly kind: 'ping'; readonly sequence: number; readonly node: string }
  | { readonly kind: 'ack'; readonly sequence: number }
  | { readonly kind: 'error'; readonly text: string };

/** Encodes a message for a datagram. */
export function encodeMessage(message: MemberMessage): Uint8Array {
  switch (message.kind) {
    case 'ping':
      return typed(PING, pack({ SeqNo: message.sequence, Node: message.node, ...originFields(message.origin) }));
    case 'indirect-ping':
      return typed(
        INDIRECT_PING,
        pack({
          SeqNo: message.sequence,
          Target: addressBytes(message.target.host),
          Port: message.target.port,
          Node: message.node,
          Nack: message.wantsNack,
          ...originFields(message.origin),
        }),
      );
    case 'ack':
      return typed(ACK, pack({ SeqNo: message.sequence, Payload: undefined }));
    case 'nack':
      return typed(NACK, pack({ SeqNo: message.sequence }));
    case 'suspect':
    case 'dead': {
      const { node, incarnation, from } = message;
      return typed(
        message.kind === 'dead' ? DEAD : SUSPECT,
        pack({ Incarnation: incarnation, Node: node, From: from }),
      );
    }
    case 'alive': {
      const { incarnation, name, address, port, meta, versions } = message;
      const fields = { Incarnation: incarnation, Node: name, Addr: address, Port: port, Meta: meta, Vsn: versions };
      return typed(ALIVE, pack(fields));
    }
    case 'user':
      return typed(USER, message.payload);
  }
}

/** Joins messages into one: up to {@link COMPOUND_MESSAGES_MAX}, each shorter than 64 KiB. */
export function compound(messages: readonly Uint8Array[]): Uint8Array {
  const [only] = messages;
  if (messages.length === 1 && only !== undefined) return only;
  const lengths = messages.flatMap(({ length }) => [length >> 8, length & 0xff]);
  return concatBytes([Uint8Array.of(COMPOUND, messages.length, ...lengths), ...messages]);
}

/** Decodes the messages of a datagram. Throws InvalidArgument for malformed data. */
export function decodeMessages(bytes: Uint8Array, depth = 0): readonly MemberMessage[] {
  const [kind] = bytes;
  if (depth > DEPTH_MAX) throw malformed('messages within messages');
  // The checksum protects messages without encryption. It is skipped, because every message here is encrypted.
  if (kind === CHECKED) return decodeMessages(bytes.subarray(5), depth + 1);
  const body = bytes.subarray(1);
  if (kind === COMPOUND) return partsOf(body).flatMap((part) => decodeMessages(part, depth + 1));
  if (kind === COMPRESSED) return decodeMessages(unpackCompressed(body), depth + 1);
  if (kind === USER) return [{ kind: 'user', payload: body }];
  return [decodeFields(kind, new Unpacker(body).map())];
}

function decodeFields(kind: number | undefined, fields: Fields): MemberMessage {
  const sequence = fields.number('SeqNo');
  const node = fields.text('Node');
  const accusation = { node, incarnation: fields.number('Incarnation'), from: fields.text('From') };
  switch (kind) {
    case PING:
      return { kind: 'ping', sequence, node, ...originOf(fields) };
    case INDIRECT_PING: {
      const target = { host: addressText(fields.bytes('Target')), port: fields.number('Port') };
      return { kind: 'indirect-ping', sequence, node, target, wantsNack: fields.flag('Nack'), ...originOf(fields) };
    }
    case ACK:
      return { kind: 'ack', sequence };
    case NACK:
      return { kind: 'nack', sequence };
    case SUSPECT:
      return { kind: 'suspect', ...accusation };
    case DEAD:
      return { kind: 'dead', ...accusation };
    case ALIVE:
      return { kind: 'alive', ...factsOf(fields, 'Node') };
    default:
      throw malformed(`a message of kind ${kind}`);
  }
}

/** Encodes a message for a connection. */
export function encodeStreamMessage(message: StreamMessage): Uint8Array {
  switch (message.kind) {
    case 'push-pull': {
      const { isJoin, members, userState } = message;
      const header = pack({ Nodes: members.length, UserStateLen: userState.length, Join: isJoin });
      return concatBytes([Uint8Array.of(PUSH_PULL), header, ...members.map(packMember), userState]);
    }
    case 'user':
      return concatBytes([Uint8Array.of(USER), pack({ UserMsgLen: message.payload.length }), message.payload]);
    case 'error':
      return typed(ERROR, pack({ Error: message.text }));
    case 'ping':
    case 'ack':
      return encodeMessage(message);
  }
}

/** Decodes a message from a connection. Throws InvalidArgument for malformed data. */
export function decodeStreamMessage(bytes: Uint8Array, depth = 0): StreamMessage {
  const [kind] = bytes;
  const body = bytes.subarray(1);
  if (kind === COMPRESSED && depth === 0) return decodeStreamMessage(unpackCompressed(body), 1);
  const reader = new Unpacker(body);
  const header = reader.map();
  switch (kind) {
    case PUSH_PULL: {
      const count = header.number('Nodes');
      if (count > MEMBERS_MAX) throw malformed(`a state of ${count} members`);
      const members = Array.from({ length: count }, () => {
        const fields = reader.map();
        return { ...factsOf(fields, 'Name'), state: fields.number('State') };
      });
      const userState = reader.rest.subarray(0, header.number('UserStateLen'));
      return { kind: 'push-pull', isJoin: header.flag('Join'), members, userState };
    }
    case USER:
      return { kind: 'user', payload: reader.rest.subarray(0, header.number('UserMsgLen')) };
    case PING:
      return { kind: 'ping', sequence: header.number('SeqNo'), node: header.text('Node') };
    case ACK:
      return { kind: 'ack', sequence: header.number('SeqNo') };
    case ERROR:
      return { kind: 'error', text: header.text('Error') };
    default:
      throw malformed(`a message of kind ${kind}`);
  }
}

/** Encodes an IP address as members do. */
export function addressBytes(host: string): Uint8Array {
  const address = parseIp(host);
  if (address === undefined) throw new SwarmError(Code.INVALID_ARGUMENT, `${host} is not an IP address`);
  const length = address.version === 4 ? 4 : 16;
  return Uint8Array.from({ length }, (_, at) => Number((address.value >> BigInt(8 * (length - 1 - at))) & 0xffn));
}

/** The usual text of an address; empty when the bytes are not an address. */
export function addressText(bytes: Uint8Array): string {
  if (bytes.length === 4) return bytes.join('.');
  if (bytes.length !== 16) return '';
  const value = bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
  const isMapped = value >> 32n === 0xffffn;
  return isMapped ? formatIp({ version: 4, value: value & 0xffffffffn }) : formatIp({ version: 6, value });
}

function typed(kind: number, body: Uint8Array): Uint8Array {
  return concatBytes([Uint8Array.of(kind), body]);
}

function packMember({ name, address, port, meta, incarnation, state, versions }: ListedMember): Uint8Array {
  const fields = { Name: name, Addr: address, Port: port, Meta: meta, Incarnation: incarnation };
  return pack({ ...fields, State: state, Vsn: versions });
}

function factsOf(fields: Fields, nameField: string): MemberFacts {
  return {
    name: fields.text(nameField),
    address: fields.bytes('Addr'),
    port: fields.number('Port'),
    meta: fields.bytes('Meta'),
    incarnation: fields.number('Incarnation'),
    versions: fields.bytes('Vsn'),
  };
}

function originFields(origin: Origin | undefined): Readonly<Record<string, Uint8Array | number | string>> {
  if (origin === undefined) return {};
  return { SourceAddr: addressBytes(origin.host), SourcePort: origin.port, SourceNode: origin.node };
}

function originOf(fields: Fields): { readonly origin?: Origin } {
  const host = addressText(fields.bytes('SourceAddr'));
  const port = fields.number('SourcePort');
  return host === '' || port === 0 ? {} : { origin: { host, port, node: fields.text('SourceNode') } };
}

function partsOf(body: Uint8Array): readonly Uint8Array[] {
  const count = body[0] ?? 0;
  let at = 1 + 2 * count;
  const parts: Uint8Array[] = [];
  for (let part = 0; part < count; part++) {
    const length = ((body[1 + 2 * part] ?? 0) << 8) | (body[2 + 2 * part] ?? 0);
    if (at + length > body.length) throw malformed('it ends too early');
    parts.push(body.subarray(at, at + length));
    at += length;
  }
  return parts;
}

function unpackCompressed(body: Uint8Array): Uint8Array {
  const fields = new Unpacker(body).map();
  if (fields.number('Algo') !== 0) throw malformed('an unknown compression');
  return decompress(fields.bytes('Buf'));
}

function malformed(what: string): SwarmError {
  return new SwarmError(Code.INVALID_ARGUMENT, `cannot read a gossip message: ${what}`);
}
