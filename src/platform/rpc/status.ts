import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http2';

import { Code, SwarmError } from '../../base/index.js';
import { errorOfKind, wireKind } from '../../rpc/index.js';

/** Stock peers ignore it. */
const KIND_TRAILER = 'swarmkit-error-kind';

const CODE_MAX = 16;

/** Longest error text in its encoded form, in bytes. Node aborts a stream with more than 64 KiB of headers. */
const TEXT_BYTES_MAX = 48 * 1024;
const CUT_MARK = ' ... (cut)';

/** Codes for replies that are not gRPC. Source: the gRPC specification, "HTTP to gRPC status code mapping". */
const CODES_BY_HTTP_STATUS: Readonly<Record<number, Code>> = {
  400: Code.INTERNAL,
  401: Code.UNAUTHENTICATED,
  403: Code.PERMISSION_DENIED,
  404: Code.UNIMPLEMENTED,
  429: Code.UNAVAILABLE,
  502: Code.UNAVAILABLE,
  503: Code.UNAVAILABLE,
  504: Code.UNAVAILABLE,
};

/**
 * Names and codes of HTTP/2 errors. Source: RFC 9113, section 7, and the gRPC specification, "Errors"; names as grpc-go
 * prints them. Node's constants would load all of HTTP/2 when the program starts.
 */
const RESETS: Readonly<Record<number, readonly [name: string, code: Code]>> = {
  0: ['NO_ERROR', Code.INTERNAL],
  1: ['PROTOCOL_ERROR', Code.INTERNAL],
  2: ['INTERNAL_ERROR', Code.INTERNAL],
  3: ['FLOW_CONTROL_ERROR', Code.INTERNAL],
  5: ['STREAM_CLOSED', Code.INTERNAL],
  6: ['FRAME_SIZE_ERROR', Code.INTERNAL],
  7: ['REFUSED_STREAM', Code.UNAVAILABLE],
  8: ['CANCEL', Code.CANCELED],
  9: ['COMPRESSION_ERROR', Code.INTERNAL],
  11: ['ENHANCE_YOUR_CALM', Code.RESOURCE_EXHAUSTED],
  12: ['INADEQUATE_SECURITY', Code.PERMISSION_DENIED],
};

/** The trailers of a call that ended with an error, or successfully (undefined). */
export function statusTrailers(error: SwarmError | undefined): OutgoingHttpHeaders {
  if (error === undefined) return { 'grpc-status': '0' };
  const kind = wireKind(error.details['kind']);
  return {
    'grpc-status': String(error.code),
    'grpc-message': encodeText(error.message),
    ...(kind && { [KIND_TRAILER]: kind }),
  };
}

/** The result of a call from its trailers. Undefined when they contain no status. */
export function readStatus(trailers: IncomingHttpHeaders): { readonly error: SwarmError | undefined } | undefined {
  const status = trailers['grpc-status'];
  if (typeof status !== 'string') return undefined;
  if (status === '0') return { error: undefined };
  const message = trailers['grpc-message'];
  const kind = wireKind(trailers[KIND_TRAILER]);
  return { error: errorOfKind(kind, codeOf(status), typeof message === 'string' ? decodeText(message) : '') };
}

/** The error for a reply that is not gRPC. */
export function httpStatusError(httpStatus: number, contentType: string | undefined): SwarmError {
  const code = CODES_BY_HTTP_STATUS[httpStatus] ?? Code.UNKNOWN;
  return new SwarmError(
    code,
    `unexpected HTTP status code received from server: ${httpStatus}; content-type ${JSON.stringify(contentType ?? '')}`,
  );
}

/** The error for an HTTP/2 stream that the peer has reset. */
export function resetError(resetCode: number): SwarmError {
  const [name, code] = RESETS[resetCode] ?? [`0x${resetCode.toString(16)}`, Code.UNKNOWN];
  return new SwarmError(code, `stream terminated by RST_STREAM with error code: ${name}`);
}

function codeOf(status: string): Code {
  const code = /^\d+$/.test(status) ? Number(status) : Code.UNKNOWN;
  return code > CODE_MAX ? Code.UNKNOWN : (code as Code);
}

/**
 * Percent-encodes everything but printable ASCII, and truncates long texts. Source: the gRPC specification,
 * "Percent-Encoded".
 */
function encodeText(text: string): string {
  if (text.length <= TEXT_BYTES_MAX && /^[ -$&-~]*$/.test(text)) return text;
  let encoded = '';
  for (const character of text) {
    const next = encodeCharacter(character);
    if (encoded.length + next.length > TEXT_BYTES_MAX) return encoded + CUT_MARK;
    encoded += next;
  }
  return encoded;
}

function encodeCharacter(character: string): string {
  if (/^[ -$&-~]$/.test(character)) return character;
  return Array.from(Buffer.from(character), (byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`).join('');
}

/** Decodes a percent-encoded text. Leaves invalid parts unchanged, as the specification demands. */
function decodeText(text: string): string {
  if (!text.includes('%')) return text;
  const bytes = text.replace(/%([0-9a-fA-F]{2})/g, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
  return Buffer.from(bytes, 'latin1').toString();
}
