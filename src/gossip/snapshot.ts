import type { MemberFacts } from './messages.js';
import type { PeerAddress } from './transport.js';

/** Raise it when an earlier build would misread a snapshot. */
export const SNAPSHOT_FORMAT = 1;

/** What another process needs to continue as the same member. Plain JSON data, without the keys and the seeds. */
export interface GossipSnapshot {
  readonly format: number;
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly incarnation: number;
  readonly members: readonly SavedMember[];
  readonly silent: readonly string[];
  readonly lost: readonly LostAddress[];
  readonly synced: readonly string[];
  /** Names of earlier runs of other members whose entries are still kept. */
  readonly replaced: readonly string[];
  readonly tables: SavedTables;
}

/** In base64, as on the wire: a `NetworkPushPull`, and a `TableEvent` for each entry. */
export interface SavedTables {
  readonly networks: string;
  readonly entries: readonly string[];
  /** Lamport time of the entries, in decimal. */
  readonly time: string;
}

/** Bytes are in base64. */
type SavedMember = { readonly [Key in keyof MemberFacts]: MemberFacts[Key] extends number ? number : string };

/** The address of a dead member. */
export interface LostAddress extends PeerAddress {
  /** Remaining time of the search. */
  readonly leftMs: number;
}

export function saveMember({ name, address, port, meta, incarnation, versions }: MemberFacts): SavedMember {
  return { name, port, incarnation, address: toBase64(address), meta: toBase64(meta), versions: toBase64(versions) };
}

export function loadMember({ address, meta, versions, ...rest }: SavedMember): MemberFacts {
  return { ...rest, address: fromBase64(address), meta: fromBase64(meta), versions: fromBase64(versions) };
}

export function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}

export function fromBase64(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'base64'));
}
