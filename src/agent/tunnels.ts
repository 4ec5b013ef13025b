import { Tunnels, type TunnelOffer, type TunnelStart } from '../api/index.js';
import {
  canceled,
  Code,
  errorText,
  Handoff,
  LinkedController,
  orAborted,
  SwarmError,
  toSwarmError,
  type Logger,
} from '../base/index.js';
import { createClient, TunnelOutbox, type RpcChannel, type SentPart, type TunnelPart } from '../rpc/index.js';
import type { ManagerConnection } from './session.js';

/** Callers take these for a leader without tunnels, and for a lost one. */
const LEADER_CODES: readonly Code[] = [Code.UNIMPLEMENTED, Code.UNAVAILABLE];

/**
 * Serves one kind of tunnel. It yields `ready` first: only then does input come. What it throws, the caller gets. The
 * signal aborts when the tunnel ends.
 */
export type TunnelHandler<Start> = (
  start: Start,
  input: AsyncIterable<TunnelPart>,
  signal: AbortSignal,
) => AsyncIterable<SentPart>;

type Kind = Exclude<TunnelStart['kind'], { readonly case: undefined }>;

export type TunnelHandlers = { readonly [One in Kind as One['case']]?: TunnelHandler<One['value']> };

export interface AgentTunnelsDeps {
  readonly connection: Pick<ManagerConnection, 'channel' | 'dialAgain'>;
  readonly handlers: TunnelHandlers;
  readonly log: Logger;
}

/** The tunnels of one session. */
export class AgentTunnels {
  readonly #deps: AgentTunnelsDeps;
  readonly #open = new Map<string, LinkedController>();
  #own: RpcChannel | undefined;

  constructor(deps: AgentTunnelsDeps) {
    this.#deps = deps;
  }

  /** Joins a tunnel and serves it to its end. Never throws. */
  async take({ tunnelId, isWithdrawn }: TunnelOffer, signal: AbortSignal): Promise<void> {
    if (isWithdrawn) return this.#open.get(tunnelId)?.abort(canceled('the tunnel'));
    using life = new LinkedController(signal);
    this.#open.set(tunnelId, life);
    const [input, output] = [new Handoff<TunnelPart>(), new TunnelOutbox()];
    let serving: Promise<void> | undefined;
    try {
      const { channel, dialAgain } = this.#deps.connection;
      this.#own ??= dialAgain?.();
      void output.put({ case: 'join', value: tunnelId });
      for await (const { part } of createClient(Tunnels, this.#own ?? channel).join(output, { signal: life.signal })) {
        if (part.case === 'start') serving ??= this.#serve(part.value, input, output, life.signal);
        else await orAborted(input.put(part), life.signal);
      }
    } catch (error) {
      this.#deps.log.debug({ error: errorText(error) }, 'a tunnel ended');
    }
    life.abort(canceled('the tunnel'));
    this.#open.delete(tunnelId);
    input.close();
    output.close();
    await serving;
  }

  /** Ends all tunnels. */
  close(): void {
    for (const life of this.#open.values()) life.abort(canceled('the session'));
    this.#own?.close();
  }

  async #serve(
    { kind }: TunnelStart,
    input: Handoff<TunnelPart>,
    output: TunnelOutbox,
    signal: AbortSignal,
  ): Promise<void> {
    // Engines send archives in small pieces, and nobody waits for a single one.
    if (kind.case !== 'task' || kind.value.action.case === 'readArchive') output.gather();
    let outcome = {};
    try {
      const handler = kind.case && (this.#deps.handlers[kind.case] as TunnelHandler<unknown> | undefined);
      if (handler === undefined) {
        throw new SwarmError(
          Code.FAILED_PRECONDITION,
          'the node cannot do this: its swarmd is older, or has no engine',
        );
      }
      for await (const part of handler(kind.value, input, signal)) if (!(await output.put(part))) return;
    } catch (error) {
      const { code, message } = toSwarmError(error);
      outcome = { code: LEADER_CODES.includes(code) ? Code.FAILED_PRECONDITION : code, error: message };
    }
    input.close();
    await output.put({ case: 'outcome', value: outcome });
  }
}
