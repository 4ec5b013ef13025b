/**
 * The one rule for deleting volumes, the files of containers and stored logs: the swarm deletes only what its records
 * say that it made or was given, and that nobody else has written to since. Callers collect the facts, and act.
 */

/**
 * The input of {@link judgeDeletion}, which is the one rule for deleting volumes, the files of containers and stored
 * logs. The swarm deletes only what its records say that it made or was given, and that nobody else has written to
 * since. Callers collect the facts, and act on the verdict.
 */
export interface DeletionFacts {
  /**
   * What a record of the swarm, or a label or stamp that the swarm has written, says about this very thing on this very
   * node. `given`: a user has handed it over, as in a takeover. A name or a prefix is no record.
   */
  readonly origin: 'made' | 'given' | 'unknown';
  /** Whether anybody but the swarm and its tasks has written to it since. */
  readonly otherWrites: 'none' | 'some' | 'unknown';
  /** Whether a user has asked for this deletion. It is not so if the deletion is only a step of something else. */
  readonly isRequested?: boolean;
}

/**
 * `set-aside`: the swarm may move it out of the way, and must keep its content. If it is in nobody's way, it stays.
 * `refuse`: the swarm must not touch it. The reason completes a sentence such as "keep volume pg on node1: ".
 */
export type DeletionVerdict =
  | { readonly action: 'delete' }
  | { readonly action: 'set-aside' | 'refuse'; readonly reason: string };

export function judgeDeletion({ origin, otherWrites, isRequested = false }: DeletionFacts): DeletionVerdict {
  if (origin === 'unknown')
    return { action: 'refuse', reason: 'no record says that the swarm made it or was given it' };
  if (otherWrites === 'none') return { action: 'delete' };
  if (otherWrites === 'some') return { action: 'set-aside', reason: 'something outside the swarm has written to it' };
  // What was given had another writer before, which may have come back. What the swarm made has never had one.
  if (origin === 'made' && isRequested) return { action: 'delete' };
  return { action: 'set-aside', reason: 'its node cannot tell whether something outside the swarm has written to it' };
}
