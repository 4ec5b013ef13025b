import type { RequestTaker } from '../../../agent/request-taker.js';
import type { ManagerConnection } from '../../../agent/session.js';
import {
  StandbyOrder_Step,
  Tunnels,
  type TunnelOffer,
  type TunnelStart,
  type VolumeAccess,
} from '../../../api/index.js';
import {
  canceled,
  Code,
  errorText,
  Handoff,
  HOUR_MS,
  LinkedController,
  orAborted,
  reportBug,
  SwarmError,
  type Clock,
  type FeatureLog,
} from '../../../base/index.js';
import {
  createClient,
  outcomeOfError,
  TunnelOutbox,
  type RpcChannel,
  type SentPart,
  type TunnelPart,
} from '../../../rpc/index.js';

/** How long open tunnels may delay a new session. A forgotten shell must not keep a full disk unreported for long. */
const TIMEOUT_MS = 5 * 60_000;

/** The same for tunnels to a volume. Its tasks are stopped while it moves, and a second copy would double that time. */
const VOLUME_TIMEOUT_MS = 6 * HOUR_MS;

/** A move or a copy opens several tunnels in a row, so the last one counts for this long after its end. */
const GAP_MS = 10_000;

/**
 * Serves one kind of tunnel. It must yield `ready` before any input arrives. Its errors reach the caller. The signal
 * aborts when the tunnel ends.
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
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** The tunnels of one session. */
export class AgentTunnels implements RequestTaker {
  readonly abilities = ['takesTunnels'] as const;
  readonly takes = { tunnelOffer: this.take.bind(this) };
  readonly #deps: AgentTunnelsDeps;
  readonly #open = new Map<string, LinkedController>();
  /** The ids of the open tunnels that go to a volume. */
  readonly #toVolumes = new Set<string>();
  #lastEndMs = -Infinity;
  #own: RpcChannel | undefined;

  constructor(deps: AgentTunnelsDeps) {
    this.#deps = deps;
  }

  /** How long a change that needs a new session should wait for the tunnels, in all. */
  get graceMs(): number {
    if (this.#toVolumes.size > 0) return VOLUME_TIMEOUT_MS;
    return this.#open.size > 0 || this.#deps.clock.monotonicMs() - this.#lastEndMs < GAP_MS ? TIMEOUT_MS : 0;
  }

  /** Joins a tunnel and serves it to its end. Never throws. */
  async take({ tunnelId, isWithdrawn }: TunnelOffer, signal: AbortSignal): Promise<void> {
    if (isWithdrawn) return this.#open.get(tunnelId)?.abort(canceled('the tunnel'));
    using life = new LinkedController(signal);
    this.#open.set(tunnelId, life);
    const input = new Handoff<TunnelPart>();
    const output = new TunnelOutbox();
    let serving: Promise<void> | undefined;
    try {
      const { channel, dialAgain } = this.#deps.connection;
      this.#own ??= dialAgain?.();
      void output.put({ case: 'join', value: tunnelId });
      for await (const { part } of createClient(Tunnels, this.#own ?? channel).join(output, { signal: life.signal })) {
        if (part.case === 'start') {
          const { kind } = part.value;
          if (kind.case === 'volume' && !isBackgroundRound(kind.value)) this.#toVolumes.add(tunnelId);
          serving ??= this.#serve(part.value, input, output, life.signal);
        } else await orAborted(input.put(part), life.signal);
      }
    } catch (error) {
      this.#deps.log.debug({ error: errorText(error) }, 'a tunnel ended');
    }
    life.abort(canceled('the tunnel'));
    this.#open.delete(tunnelId);
    this.#toVolumes.delete(tunnelId);
    this.#lastEndMs = this.#deps.clock.monotonicMs();
    input.close();
    output.close();
    await serving;
  }

  /** Ends all tunnels. */
  endSession(): void {
    for (const life of this.#open.values()) life.abort(canceled('the session'));
    this.#own?.close();
  }

  async #serve(
    { kind }: TunnelStart,
    input: Handoff<TunnelPart>,
    output: TunnelOutbox,
    signal: AbortSignal,
  ): Promise<void> {
    // Batch the output: engines send archives in small pieces, and their latency does not matter.
    if (kind.case !== 'task' || kind.value.action.case === 'readArchive') output.gather();
    let outcome = {};
    try {
      const handler = kind.case && (this.#deps.handlers[kind.case] as TunnelHandler<unknown> | undefined);
      if (handler === undefined) {
        throw new SwarmError(
          Code.UNIMPLEMENTED,
          'the node cannot do this: its swarmd awaits its upgrade, or has no engine',
        );
      }
      for await (const part of handler(kind.value, input, signal)) if (!(await output.put(part))) return;
    } catch (error) {
      reportBug(this.#deps.log, error);
      outcome = outcomeOfError(error);
    }
    input.close();
    await output.put({ case: 'outcome', value: outcome });
  }
}

/** Such a round stops no task, and is simply repeated. */
function isBackgroundRound({ action }: VolumeAccess): boolean {
  const { MOVE_IN, MOVE_OUT } = StandbyOrder_Step;
  return action.case === 'standby' && ![MOVE_IN, MOVE_OUT].includes(action.value.step);
}
