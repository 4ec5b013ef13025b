import {
  backOffMs,
  Code,
  errorText,
  isSwarmError,
  listOf,
  newId,
  refusal,
  SECOND_MS,
  sleep,
  splitHostPort,
  toSwarmError,
  within,
} from '../../base/index.js';
import { CertificateClient, KeyFiles, networkConnector } from '../../ca/index.js';
import type { CurrentNode } from '../../daemon/local-node.js';
import { Mark } from '../../daemon/mark.js';
import { StateFile, type LocalNode, type Resumption } from '../../engine-api/index.js';
import { RemotesFile, type NodeDeps } from '../../node/index.js';
import { savedAddresses, type Addresses } from '../addresses.js';
import { resumeNode } from '../resume-node.js';
import {
  emptyStep,
  forcedStep,
  isFormed,
  isStranded,
  strangers,
  type Answers,
  type Greeting,
  type Question,
  type Stage,
} from './greeting.js';
import { makeRoom } from './invitation.js';

/** Pause between two rounds of greetings. */
const ROUND_BACK_OFF = { factorMs: 25, maxMs: SECOND_MS };

const GREETING_TIMEOUT_MS = 2 * SECOND_MS;

/** For a token, which may need a demotion, and for a certificate. */
const JOIN_STEP_TIMEOUT_MS = 20 * SECOND_MS;

/**
 * Peers that are stranded for this long begin again: a directory was lost before the swarm could survive that. With a
 * majority, they would have held many elections.
 */
const STRANDED_MS = 30 * SECOND_MS;

/** How long a forced start waits for peers that are started at about the same time. */
const FORCED_WAIT_MS = 30 * SECOND_MS;

/** A swarm that refuses a certificate this often in a row will not change its mind. */
const REFUSALS_MAX = 3;

export interface PeerOptions {
  /** Sorted. */
  readonly peers: readonly string[];
  /** The entry of `peers` that this process has taken. */
  readonly self: string;
  readonly addresses: Addresses;
  /** The directory of the local node. */
  readonly directory: string;
  readonly resumption: Resumption;
}

export interface PeerDeps extends Pick<NodeDeps, 'disk' | 'clock' | 'random' | 'log' | 'network' | 'crypto'> {
  readonly local: LocalNode;
  readonly current: CurrentNode;
  /** Creates a swarm with the local node. */
  readonly create: () => Promise<void>;
  /** Reaches only processes that know the secret. */
  readonly ask: (address: string, question: Question, signal: AbortSignal) => Promise<Greeting>;
}

/** Makes this process a manager of the one swarm of its peers, and lets them in. `greeting.ts` has the rules. */
export class Peer {
  readonly #options: PeerOptions;
  readonly #deps: PeerDeps;
  readonly #file: StateFile;
  readonly #mark: Mark;
  #stage: Stage = 'empty';
  #stamp: string;
  /** What the last round has found, if all peers were empty. */
  #emptyStamps: string | undefined;
  #strandedSinceMs = Infinity;
  #refusals = 0;
  #waitingFor = '';

  private constructor(options: PeerOptions, deps: PeerDeps) {
    this.#options = options;
    this.#deps = { ...deps, log: deps.log.child({ module: 'peers' }) };
    this.#file = new StateFile(options.directory, deps);
    this.#mark = new Mark(options.directory, 'forming', deps);
    this.#stamp = newId(deps.random);
  }

  /** Reads the directory: a peer must not answer before it knows what it has. */
  static async open(options: PeerOptions, deps: PeerDeps): Promise<Peer> {
    const peer = new Peer(options, deps);
    if ((await peer.#file.load()) !== undefined) peer.#stage = (await peer.#mark.isSet()) ? 'forming' : 'member';
    return peer;
  }

  /** Resolves when the program may have the node. */
  async enter(signal: AbortSignal): Promise<void> {
    const forceNewCluster = await this.#mustForce(signal);
    if (this.#stage !== 'empty') await this.#resume({ ...this.#options.resumption, forceNewCluster }, signal);
    for (let rounds = 1; !this.#isOfTheSwarm(); rounds++) {
      const answers = await this.#greetAll(signal);
      const hasMoved = await this.#step(answers, signal);
      if (hasMoved) rounds = 0;
      else await sleep(this.#deps.clock, backOffMs(rounds, ROUND_BACK_OFF), signal);
    }
  }

  /** @throws if it is asked for a token, and has none to give. */
  async answer({ joinsAt }: Question, signal: AbortSignal): Promise<Greeting> {
    if (joinsAt === undefined) return this.#greeting();
    const { local, current } = this.#deps;
    await makeRoom(joinsAt, local.manager(), this.#deps, signal);
    return { ...this.#greeting(), token: current.node?.cluster()?.rootCa?.joinTokens?.manager ?? '' };
  }

  async #mustForce(signal: AbortSignal): Promise<boolean> {
    if (this.#stage !== 'member' || this.#options.resumption.forceNewCluster !== true) return false;
    const { clock } = this.#deps;
    const endMs = clock.monotonicMs() + FORCED_WAIT_MS;
    for (let rounds = 1; ; rounds++) {
      const step = forcedStep(this.#greeting(), await this.#greetAll(signal));
      if (typeof step === 'string') return step === 'force';
      const reason = `forceNewCluster: ${listOf(step.unsure)} may have later changes`;
      if (clock.monotonicMs() >= endMs) {
        throw refusal(
          `${reason}: start all peers. To give those changes up, start the others with empty directories, ` +
            'or leave them out of peers for this start',
        );
      }
      this.#waitFor(reason);
      await sleep(clock, backOffMs(rounds, ROUND_BACK_OFF), signal);
    }
  }

  #greeting(): Greeting {
    const { self, peers } = this.#options;
    const { local, current } = this.#deps;
    const group = local.status().state === 'active' ? current.node?.group()?.status() : undefined;
    const managers = group === undefined || group.leaderId === 0n ? 0 : group.members.length;
    const clusterId = current.node?.view().clusterId ?? '';
    return { self, peers, stage: this.#stage, managers, clusterId, stamp: this.#stamp };
  }

  /** A directory from a run with fewer peers has a swarm of its own, and so may the others. Only one can have a majority. */
  #isOfTheSwarm(): boolean {
    const managers = this.#deps.current.node?.group()?.status().members.length ?? 0;
    return this.#stage === 'member' && managers * 2 > this.#options.peers.length;
  }

  /** Returns whether the next round is due at once. */
  async #step(answers: Answers, signal: AbortSignal): Promise<boolean> {
    if (this.#stage === 'empty') return this.#leaveEmpty(answers, signal);
    if (this.#deps.current.node?.isRemoved === true || this.#hasBeenStranded(answers)) {
      await this.#erase();
      return true;
    }
    const { state, error } = this.#deps.local.status();
    if (state === 'error') throw refusal(error);
    return this.#stage === 'forming' ? this.#form(answers) : this.#awaitMajority(answers);
  }

  /** A member is never stranded. */
  #hasBeenStranded(answers: Answers): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#strandedSinceMs = isStranded(this.#greeting(), answers) ? Math.min(this.#strandedSinceMs, nowMs) : Infinity;
    return nowMs - this.#strandedSinceMs >= STRANDED_MS;
  }

  #awaitMajority(answers: Answers): boolean {
    const { local, current } = this.#deps;
    const others = strangers(this.#greeting(), answers);
    if (others.length > 0) {
      throw refusal(
        `stateDir: it holds another swarm than that of ${listOf(others)}: ` +
          'keep the directory with your data, and give the other peers empty ones',
      );
    }
    if (current.node?.view().role === 'swarm-worker' && local.status().state === 'active')
      throw refusal('stateDir: it holds a worker, and each peer is a manager: give this one an empty directory');
    return this.#waitFor('a majority of the peers must be managers of this swarm');
  }

  async #greetAll(signal: AbortSignal): Promise<Answers> {
    const greet = async (address: string) =>
      [address, await this.#ask(address, {}, GREETING_TIMEOUT_MS, signal)] as const;
    return new Map(await Promise.all(this.#options.peers.map(greet)));
  }

  async #ask(address: string, question: Question, timeoutMs: number, signal: AbortSignal): Promise<Greeting | Error> {
    try {
      return await within(this.#deps.clock, timeoutMs, signal, (inner) => this.#deps.ask(address, question, inner));
    } catch (error) {
      signal.throwIfAborted();
      return toSwarmError(error);
    }
  }

  async #leaveEmpty(answers: Answers, signal: AbortSignal): Promise<boolean> {
    const step = emptyStep(this.#greeting(), answers);
    const stampsBefore = this.#emptyStamps;
    this.#emptyStamps = step.kind === 'create' ? step.stamps : undefined;
    switch (step.kind) {
      case 'refuse':
        throw refusal(step.reason);
      case 'wait':
        return this.#waitFor(step.reason);
      case 'join':
        return this.#joinThrough(step.inviters, signal);
      case 'create':
        if (step.stamps !== stampsBefore) return false;
        if (this.#options.resumption.forceNewCluster === true)
          throw refusal('forceNewCluster: no peer holds a node to continue with: check stateDir, or leave it out');
        await this.#begin();
        await this.#deps.create();
        return true;
    }
  }

  async #form(answers: Answers): Promise<boolean> {
    if (!isFormed(this.#greeting(), answers)) return this.#waitFor('the swarm is forming');
    await this.#mark.clear();
    this.#stage = 'member';
    return true;
  }

  async #joinThrough(inviters: readonly string[], signal: AbortSignal): Promise<boolean> {
    const joinsAt = savedAddresses(this.#options.addresses).advertiseAddr;
    for (const inviter of inviters) {
      const answer = await this.#ask(inviter, { joinsAt }, JOIN_STEP_TIMEOUT_MS, signal);
      if (!(answer instanceof Error) && answer.token) return this.#join(inviter, answer.token, signal);
    }
    return this.#waitFor('the swarm takes no manager now: it needs a majority of the earlier ones');
  }

  /**
   * Gets a certificate, and resumes with it. A plain join erases the node if it fails, although the others may have
   * added it, and need its vote.
   */
  async #join(inviter: string, token: string, signal: AbortSignal): Promise<boolean> {
    const { directory, addresses, peers, self } = this.#options;
    const { clock, network, log } = this.#deps;
    await this.#begin();
    await this.#file.save({ ...JOINED, ...savedAddresses(addresses), remoteAddr: inviter });
    // The inviter may be gone by the time that the node asks to be added.
    for (const other of peers) if (other !== self) await new RemotesFile(directory, this.#deps).add(other);
    const keyFiles = new KeyFiles({ directory: `${directory}/certificates` }, this.#deps);
    const connector = networkConnector(network, () => inviter);
    const client = new CertificateClient({ fips: false }, { ...this.#deps, keyFiles, connector });
    const request = { token, dataHost: splitHostPort(addresses.advertiseAddr).host };
    try {
      await within(clock, JOIN_STEP_TIMEOUT_MS, signal, (inner) => client.join(request, undefined, inner));
    } catch (error) {
      signal.throwIfAborted();
      await this.#erase();
      const isRefused = isSwarmError(error, Code.FAILED_PRECONDITION) || isSwarmError(error, Code.INVALID_ARGUMENT);
      this.#refusals = isRefused ? this.#refusals + 1 : 0;
      if (this.#refusals === REFUSALS_MAX) throw refusal(`peers: ${inviter} refuses this node: ${errorText(error)}`);
      log.warn({ address: inviter, error: errorText(error) }, 'cannot get a certificate from a peer, will retry');
      return false;
    }
    const unlockKey = keyFiles.kek.key;
    await this.#resume(unlockKey === undefined ? {} : { unlockKey }, signal);
    return true;
  }

  async #resume(resumption: Resumption, signal: AbortSignal): Promise<void> {
    if ((await resumeNode(this.#deps, resumption, signal)) === 'removed') await this.#erase();
  }

  async #begin(): Promise<void> {
    this.#stage = 'forming';
    await this.#mark.set();
  }

  async #erase(): Promise<void> {
    const { local, current } = this.#deps;
    await (local.status().state === 'inactive' ? this.#file.clear() : local.leave(true));
    current.node = undefined;
    this.#stage = 'empty';
    this.#strandedSinceMs = Infinity;
    this.#stamp = newId(this.#deps.random);
  }

  #waitFor(reason: string): false {
    if (reason !== this.#waitingFor) this.#deps.log.info({ reason }, 'waiting for peers');
    this.#waitingFor = reason;
    return false;
  }
}

/** What the state file says of a node that joins, besides its addresses. */
const JOINED = { localAddr: '', defaultAddressPool: [], subnetSize: 0, dataPathPort: 0, joinInProgress: true };
