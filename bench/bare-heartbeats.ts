/**
 * Loaded with `--import` into the swarmd under measurement. After SIGWINCH, it answers each heartbeat with fixed bytes
 * as soon as Node.js has received it. That leaves only what heartbeats cost in Node.js and the kernel. Not part of the
 * product.
 */
import { subscribe } from 'node:diagnostics_channel';
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';

const PATH = '/swarmkit.v1.Heartbeats/Beat';

/** A gRPC header, and a `HeartbeatResponse` with a period of five seconds. */
const ANSWER = Buffer.from([0, 0, 0, 0, 4, 0x0a, 2, 0x08, 5]);

/** The manager still hears heartbeats for this long, so that a long period can keep it from missing the later ones. */
const HANDOVER_MS = 15_000;

const streams: ServerHttp2Stream[] = [];

subscribe('http2.server.stream.created', (message) => {
  const { stream, headers } = message as { stream: ServerHttp2Stream; headers: IncomingHttpHeaders };
  if (headers[':path'] === PATH) streams.push(stream);
});

process.once('SIGWINCH', () => {
  for (const stream of streams) takeOver(stream);
});

function takeOver(stream: ServerHttp2Stream): void {
  const write = stream.write.bind(stream);
  const answer = (): boolean => write(ANSWER);
  stream.write = () => true;
  stream.on('data', answer);
  setTimeout(() => stream.removeAllListeners('data').on('data', answer), HANDOVER_MS);
}
