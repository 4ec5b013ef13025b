import { BytePool, Code, SwarmError, writeVarint } from '../../base/index.js';
import { type ProposalOutcome, TRANSACTION_BYTES_MAX } from '../../store/index.js';
import { RAFT_TEXTS } from '../group/index.js';

/** Maximum number of proposals that wait for the log. */
const PENDING_MAX = 65_536;

/** Maximum size of the proposals that wait for the log, in bytes. */
const PENDING_BYTES_MAX = 256 * 2 ** 20;

/** The list is shortened once this many positions at its start are free. */
const MOVE_TOGETHER_AT = 1_024;

/** Space for tag and id. */
const HEAD = new Uint8Array(11);

/** Entries leave the memory in the order in which they were made. */
const ENTRY_BYTES = new BytePool();

/** Wire tag of `InternalRaftRequest.id`: field 1, varint. */
const ID_TAG = 8;

/** A transaction on its way through the log. Index and term identify its entry. */
export interface Proposal {
  readonly index: bigint;
  readonly term: bigint;
  readonly bytes: number;
  readonly outcome: ProposalOutcome;
}

/** The proposals of this member that are not applied yet, in log order. */
export class PendingProposals {
  /** A taken proposal is replaced by undefined, because it would keep a whole transaction in memory. */
  #all: (Proposal | undefined)[] = [];
  #next = 0;
  #bytes = 0;

  get length(): number {
    return this.#all.length - this.#next;
  }

  /** @throws SwarmError ResourceExhausted when too many proposals wait. */
  checkCapacity(bytes: number): void {
    if (this.length < PENDING_MAX && this.#bytes + bytes <= PENDING_BYTES_MAX) return;
    const text = `the log is too slow: ${this.length} transactions wait for its disks. Try again later`;
    throw new SwarmError(Code.RESOURCE_EXHAUSTED, text);
  }

  push(proposal: Proposal): void {
    this.#all.push(proposal);
    this.#bytes += proposal.bytes;
  }

  /** Removes and returns the proposal for this entry, if this member made it. */
  take(index: bigint, term: bigint): Proposal | undefined {
    const first = this.#all[this.#next];
    if (first?.index !== index || first.term !== term) return undefined;
    this.#all[this.#next++] = undefined;
    this.#bytes -= first.bytes;
    if (this.#next >= MOVE_TOGETHER_AT) {
      this.#all = this.#all.slice(this.#next);
      this.#next = 0;
    }
    return first;
  }

  /** Rejects all proposals after `index`. */
  loseAfter(index: bigint, error: SwarmError): void {
    const from = this.#all.findIndex((proposal) => proposal !== undefined && proposal.index > index);
    if (from < 0) return;
    const lost = this.#all.splice(from).filter((proposal) => proposal !== undefined);
    for (const { bytes } of lost) this.#bytes -= bytes;
    for (const { outcome } of lost) outcome.lost(error);
  }
}

/**
 * Encodes an `InternalRaftRequest` with these encoded actions.
 * @throws SwarmError InvalidArgument when it is too large, in SwarmKit's words.
 */
export function encodeRequest(id: bigint, actions: Uint8Array): Uint8Array {
  const data = joined(id, actions);
  if (data.length <= TRANSACTION_BYTES_MAX) return data;
  throw new SwarmError(Code.INVALID_ARGUMENT, RAFT_TEXTS.tooLarge, {
    details: { bytes: data.length, bytesMax: TRANSACTION_BYTES_MAX },
  });
}

/** Encodes by hand, because the general encoder grows its buffer by doubling. */
function joined(id: bigint, actions: Uint8Array): Uint8Array {
  HEAD[0] = ID_TAG;
  const end = writeVarint(HEAD, 1, id);
  const data = ENTRY_BYTES.take(end + actions.length);
  data.set(HEAD.subarray(0, end));
  data.set(actions, end);
  return data;
}
