import { IssuanceStatus_State, NodeRole, type Node } from '../api/index.js';
import {
  backOffMs,
  canceled,
  MINUTE_MS,
  randomInt,
  sleep,
  toSwarmError,
  WakeUp,
  type Clock,
  type Component,
  type Logger,
  type Random,
  type SwarmError,
} from '../base/index.js';
import type { PeerRole } from '../rpc/index.js';
import type { KeyFiles } from './key-files.js';
import { nodeRole, roleName } from './roles.js';
import type { Credentials, SecurityConfig } from './security-config.js';

/** The result of a renewal. */
export type CertificateUpdate =
  | { readonly kind: 'renewed'; readonly role: NodeRole }
  | { readonly kind: 'failed'; readonly error: SwarmError };

export interface Validity {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export interface TlsRenewerDeps {
  readonly security: SecurityConfig;
  readonly keyFiles: Pick<KeyFiles, 'read' | 'target'>;
  readonly client: { renew(security: SecurityConfig, signal: AbortSignal): Promise<Credentials> };
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Called after every renewal, successful or not. The first to see a change of role. */
  readonly onUpdate: (update: CertificateUpdate) => void;
}

/** A certificate is renewed at a random time between these shares of its validity. Source: SwarmKit. */
const WINDOW_BEGIN = 0.5;
const WINDOW_END = 0.8;

/** Source: SwarmKit. */
const BACK_OFF = { baseMs: 5_000, factorMs: 5_000, maxMs: 3_600_000 };

/** Somebody waits for a requested renewal, for instance after a promotion. */
const FORCED_BACK_OFF = { ...BACK_OFF, maxMs: MINUTE_MS };

/** Maximum back-off as a share of the certificate's remaining time. */
const PAUSE_SHARE_MAX = 0.1;

/** Wait before a retry if the certificate is unreadable. Source: SwarmKit. */
const UNREADABLE_RETRY_MS = 5 * MINUTE_MS;

/** Maximum timer length. Timers stop while the machine sleeps, so the wall clock must be checked too. */
const RECHECK_MS = 60 * MINUTE_MS;

/** Wait before a requested renewal, so that the CA knows the new role by then. Source: SwarmKit. */
const FORCED_PAUSE_MS = 500;

export interface RenewalState {
  readonly nowMs: number;
  /** A renewal was requested and has not succeeded yet. */
  readonly forced: boolean;
  /** Failures in a row. */
  readonly failures: number;
  /**
   * Whether this process has already renewed the certificate. It is new then, even if a wrong clock suggests otherwise.
   */
  readonly renewed: boolean;
}

/**
 * Delay until the next renewal. It is 0 if the certificate has expired or a renewal was requested. Otherwise it ends at
 * a random minute in the renewal window, so that nodes which joined together do not renew together. Failures add a
 * back-off.
 */
export function renewalDelayMs(validity: Validity | undefined, state: RenewalState, random: Random): number {
  if (validity === undefined) return UNREADABLE_RETRY_MS;
  const pauseMs = pauseAfter(state, validity.notAfterMs - state.nowMs, random);
  if (state.forced || validity.notAfterMs < state.nowMs) return pauseMs;
  const minutes = (validity.notAfterMs - validity.notBeforeMs) / MINUTE_MS;
  const least = Math.trunc(minutes * WINDOW_BEGIN);
  const most = Math.trunc(minutes * WINDOW_END);
  const chosen = least + (most - least < 1 ? 0 : randomInt(random, most - least));
  // If the clock is before the certificate's start, do not wait longer for that.
  const delayMs = Math.min(chosen * MINUTE_MS, validity.notBeforeMs + chosen * MINUTE_MS - state.nowMs);
  const newMs = Math.max(MINUTE_MS, (validity.notAfterMs - state.nowMs) * PAUSE_SHARE_MAX);
  return Math.max(delayMs, pauseMs, state.renewed ? newMs : 0);
}

/**
 * The back-off after failures. It leaves time for several attempts before the certificate expires: afterwards, the node
 * would have to join again.
 */
function pauseAfter({ failures, forced }: RenewalState, restMs: number, random: Random): number {
  const pauseMs = backOffMs(failures, forced ? FORCED_BACK_OFF : BACK_OFF, random);
  return restMs <= 0 ? pauseMs : Math.min(pauseMs, Math.max(BACK_OFF.baseMs, restMs * PAUSE_SHARE_MAX));
}

/** Renews a node's certificate before it expires, after a change of role, and at the CA's request. */
export class TlsRenewer implements Component {
  readonly #deps: TlsRenewerDeps;
  readonly #wakeUp = new WakeUp();
  #requested = false;
  #expectedRole: PeerRole | undefined;
  #desiredRole: PeerRole;
  #role: PeerRole;

  constructor(deps: TlsRenewerDeps) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'tls' }) };
    this.#desiredRole = deps.security.peer.role;
    this.#role = deps.security.peer.role;
  }

  /** After this call, a renewal only succeeds if the certificate has this role. */
  setExpectedRole(role: PeerRole): void {
    this.#expectedRole = role;
  }

  /** Renews almost at once, and retries until it succeeds. */
  renewNow(): void {
    this.#requested = true;
    this.#wakeUp.notify();
  }

  /** Checks the node object. A new desired role or the state ROTATE triggers a renewal. */
  observe(node: Node): void {
    const desired = roleName(node.spec?.desiredRole ?? NodeRole.WORKER);
    const role = roleName(node.role);
    // Renew only on changes. The role itself follows later, and more renewals would not speed it up.
    const changed = desired !== this.#desiredRole;
    const arrived = role !== this.#role && role === desired && role !== this.#deps.security.peer.role;
    this.#desiredRole = desired;
    this.#role = role;
    if (changed) this.setExpectedRole(desired);
    if (changed || arrived || node.certificate?.status?.state === IssuanceStatus_State.ROTATE) this.renewNow();
  }

  async run(signal: AbortSignal): Promise<void> {
    let forced = false;
    let failures = 0;
    let renewed = false;
    try {
      while (!signal.aborted) {
        const validity = await this.#readValidity();
        const state = { nowMs: this.#deps.clock.nowMs(), forced, failures, renewed };
        if (await this.#wait(renewalDelayMs(validity, state, this.#deps.random), signal)) {
          forced = true;
          await sleep(this.#deps.clock, FORCED_PAUSE_MS, signal);
        }
        if (await this.#renew(signal)) [forced, failures, renewed] = [false, 0, true];
        else failures++;
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async #readValidity(): Promise<Validity | undefined> {
    try {
      const { chain } = await this.#deps.keyFiles.read();
      return chain[0];
    } catch (error) {
      const cause = toSwarmError(error);
      this.#deps.log.error(
        { path: this.#deps.keyFiles.target, error: cause.message },
        'failed to read the expiration of the TLS certificate',
      );
      this.#deps.onUpdate({ kind: 'failed', error: cause });
      return undefined;
    }
  }

  /** Waits for the delay, or until a renewal is requested. Returns whether one was requested. */
  async #wait(delayMs: number, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#deps;
    const dueMs = clock.nowMs() + delayMs;
    const dueMonotonicMs = clock.monotonicMs() + delayMs;
    const restMs = (): number => Math.min(dueMs - clock.nowMs(), dueMonotonicMs - clock.monotonicMs());
    while (!this.#requested && restMs() > 0) {
      await this.#wakeUp.waitUntil(clock, clock.monotonicMs() + Math.min(restMs(), RECHECK_MS), signal);
    }
    const requested = this.#requested;
    this.#requested = false;
    return requested;
  }

  async #renew(signal: AbortSignal): Promise<boolean> {
    this.#deps.log.debug({ 'node.role': this.#expectedRole }, 'renewing the certificate');
    try {
      const { peer } = await this.#deps.client.renew(this.#deps.security, signal);
      if (this.#expectedRole !== undefined && peer.role !== this.#expectedRole) {
        this.#deps.log.debug({ 'node.role': peer.role }, 'the new certificate does not have the expected role yet');
        return false;
      }
      // The role may have changed while no manager told this node, for instance when it was demoted without a session.
      [this.#desiredRole, this.#role] = [peer.role, peer.role];
      this.#deps.onUpdate({ kind: 'renewed', role: nodeRole(peer.role) });
      return true;
    } catch (error) {
      if (signal.aborted) throw canceled('the renewal');
      const cause = toSwarmError(error);
      this.#deps.log.error(
        { 'node.id': this.#deps.security.peer.nodeId, error: cause.message },
        'failed to renew the certificate',
      );
      this.#deps.onUpdate({ kind: 'failed', error: cause });
      return false;
    }
  }
}
