import type { MessageInitShape } from '@bufbuild/protobuf';

import {
  stockLeaderRefusal,
  type TaskAccessSchema,
  type TunnelMessage,
  type TunnelReady,
  type Tunnels,
  type TunnelStartSchema,
} from '../api/index.js';
import { canceled, Code, isSwarmError, LinkedController, SwarmError, untilAborted } from '../base/index.js';
import type { RpcClient } from './rpc.js';
import { TunnelOutbox } from './tunnel-outbox.js';

/** What arrives through a tunnel. */
export type TunnelPart = TunnelMessage['part'];

export type TaskAction = NonNullable<MessageInitShape<typeof TaskAccessSchema>['action']>;

export type TunnelOpener = Pick<RpcClient<typeof Tunnels>, 'open'>;

/** The caller's end of a tunnel. Read the output to its end, or dispose of it. */
export interface Tunnel extends Disposable {
  readonly ready: TunnelReady;
  /** Throws the reason if the node or the way to it fails. The node waits while nobody reads. */
  readonly output: AsyncIterable<TunnelPart>;
  /** These wait while the node is behind. They resolve with false once the tunnel has ended; the output says why. */
  write(data: Uint8Array): Promise<boolean>;
  resize(size: { readonly rows: number; readonly columns: number }): Promise<boolean>;
  startPass(pass: { readonly isFinal: boolean }): Promise<boolean>;
  endInput(): Promise<boolean>;
  /** Sends the whole input and its end, while the caller reads the output. If the source fails, the output does. */
  feed(source: AsyncIterable<Uint8Array>): void;
}

/** Runs a command in a task on any node, attaches to it, or reaches its files. */
export function openTask(
  opener: TunnelOpener,
  taskId: string,
  action: TaskAction,
  signal: AbortSignal,
): Promise<Tunnel> {
  return openTunnel(opener, { kind: { case: 'task', value: { taskId, action } } }, signal);
}

/** Resolves when the agent has accepted the start. Throws its refusal, or the leader's. */
export async function openTunnel(
  opener: TunnelOpener,
  start: MessageInitShape<typeof TunnelStartSchema>,
  signal: AbortSignal,
): Promise<Tunnel> {
  const life = new LinkedController(signal);
  const input = new TunnelOutbox();
  const close = (reason: unknown = canceled('the tunnel')): void => {
    life.abort(reason);
    life[Symbol.dispose]();
    input.close();
    void output.return();
  };
  void input.put({ case: 'start', value: start });
  const output = partsOf(opener.open(input, { signal: life.signal }), life.signal, close);
  const { value: first } = await output.next();
  if (first?.case !== 'ready') {
    close();
    throw new SwarmError(Code.INTERNAL, 'the node did not say that it is ready');
  }
  const tunnel: Tunnel = {
    ready: first.value,
    output,
    write: (value) => input.put({ case: 'data', value }),
    resize: (value) => input.put({ case: 'resize', value }),
    startPass: (value) => input.put({ case: 'copyPass', value }),
    endInput: () => input.put({ case: 'endOfInput', value: true }),
    feed: (source) => void feed(tunnel, untilAborted(source, life.signal)).catch((error) => life.abort(error)),
    [Symbol.dispose]: close,
  };
  return tunnel;
}

/** The data in the output of a tunnel. */
export async function* outputData({ output }: Tunnel): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const part of output) if (part.case === 'data') yield part.value;
}

/** Waits for the end of a tunnel and drops its data. Returns the exit code, if one came. */
export async function tunnelEnd({ output }: Tunnel): Promise<number | undefined> {
  let exitCode: number | undefined;
  for await (const part of output) if (part.case === 'exitCode') exitCode = part.value;
  return exitCode;
}

/** The data in the input that an agent gets. Throws if the tunnel ends before the input does. */
export async function* inputData(input: AsyncIterable<TunnelPart>): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const part of input) {
    if (part.case === 'endOfInput') return;
    if (part.case === 'data') yield part.value;
  }
  throw canceled('the input');
}

async function feed(tunnel: Tunnel, source: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const data of source) if (!(await tunnel.write(data))) return;
  await tunnel.endInput();
}

async function* partsOf(
  replies: AsyncIterable<TunnelMessage>,
  signal: AbortSignal,
  onEnd: () => void,
): AsyncGenerator<TunnelPart, void, undefined> {
  try {
    for await (const { part } of replies) yield part;
    signal.throwIfAborted();
  } catch (error) {
    signal.throwIfAborted();
    throw explained(error);
  } finally {
    onEnd();
  }
}

function explained(cause: unknown): unknown {
  if (isSwarmError(cause, Code.UNIMPLEMENTED))
    return stockLeaderRefusal('open tunnels to other nodes', 'use ssh NODE docker exec');
  if (!isSwarmError(cause, Code.UNAVAILABLE)) return cause;
  return new SwarmError(Code.UNAVAILABLE, `the connection to the leader was lost (${cause.message})`, { cause });
}
