import type { Finding } from '../../../api/index.js';

/** What an examination shows. The list of findings adds the id and, if it is missing, the start time. */
export interface Diagnosis extends Omit<Finding, 'id' | 'sinceMs'> {
  readonly sinceMs?: number;
  /** Distinguishes it from others with the same code and subject. */
  readonly detail?: string;
}

/** A manager as an examination found it. */
export interface ManagerReport {
  readonly raftId: bigint;
  readonly nodeId: string;
  /** Hostname, or node id if that is unknown, and address. */
  readonly name: string;
  readonly addr: string;
  readonly program: string;
  readonly answers: boolean;
  /** Why it did not answer; empty if it did. */
  readonly error: string;
}

/** The first names for a sentence, and how many more there are. */
export function named(names: readonly string[], total: number): string {
  const more = total - names.length;
  return more > 0 ? `${names.join(', ')} and ${more} more` : names.join(', ');
}
