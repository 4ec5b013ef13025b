/**
 * Loaded with `--import` into the swarmd under measurement. After SIGWINCH, it answers each heartbeat as soon as Node.js
 * has received it. That leaves only what heartbeats cost in Node.js and the kernel. Not part of the product.
 */
import { subscribe } from 'node:diagnostics_channel';
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';

const PATH = '/swarmkit.v1.Heartbeats/Beat';

/** As the manager does, lets periods of five seconds end on steps, so that heartbeats arrive in groups. */
const PERIOD_MS = 5_000;
const STEP_MS = 100;

/** The answer for each millisecond of a step. */
const ANSWERS = Array.from({ length: STEP_MS }, (_, lateMs) => encodeAnswer(PERIOD_MS - lateMs));

/** The manager still hears heartbeats for this long, so that a long period can keep it from missing the later ones. */
const HANDOVER_MS = 15_000;

const streams: ServerHttp2Stream[] = [];

subscribe('http2.server.stream.created', (message) => {
  const { stream, headers } = message as { stream: ServerHttp2Stream; headers: IncomingHttpHeaders };
  if (headers[':path'] === PATH) streams.push(stream);
});

process.once('SIGWINCH', () => {
  const prototype = Object.getPrototypeOf(streams[0]) as { write: (chunk: Buffer) => boolean };
  const { write } = prototype;
  function answer(this: ServerHttp2Stream): void {
    write.call(this, ANSWERS[Date.now() % STEP_MS] as Buffer);
  }
  const muted = new Set<unknown>(streams);
  prototype.write = function (chunk) {
    return muted.has(this) || write.call(this, chunk);
  };
  for (const stream of streams) stream.on('data', answer);
  setTimeout(() => {
    for (const stream of streams) stream.off('data', stream.listeners('data')[0] as () => void);
    prototype.write = write;
  }, HANDOVER_MS);
});

/** A `HeartbeatResponse` behind its gRPC header. The project's encoders would add to the measured memory. */
function encodeAnswer(periodMs: number): Buffer {
  const nanos = (periodMs % 1_000) * 1e6;
  const varint = [0, 7, 14, 21, 28].map((shift) => ((nanos >>> shift) & 0x7f) | (shift < 28 ? 0x80 : 0));
  const period = [0x08, Math.trunc(periodMs / 1_000), 0x10, ...varint];
  return Buffer.from([0, 0, 0, 0, period.length + 2, 0x0a, period.length, ...period]);
}
