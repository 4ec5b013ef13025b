/**
 * The input of {@link judgeDeletion}, which is the one rule for deleting volumes, the files of containers and stored
 * logs. The swarm deletes only what its records say that it made or was given, and that nobody else has written to
 * since. Callers collect the facts, and act on the verdict.
 */
export interface DeletionFacts {
  /**
   * How the swarm has come by this volume, container or log on this node. It is `made` if the swarm has created it, and
   * `given` if a user has handed it over, as in a takeover of a Compose project. The proof must be a record of the
   * swarm, or a label or a volume's stamp that the swarm has written. A matching name or prefix proves nothing.
   */
  readonly origin: 'made' | 'given' | 'unknown';
  /** Whether anything other than the swarm and its tasks has written to the data since the swarm made or got them. */
  readonly otherWrites: 'none' | 'some' | 'unknown';
  /** Whether a user has asked for this deletion. False if the deletion is only a step of another operation. */
  readonly isRequested?: boolean;
}

/**
 * What the swarm may do with the data. With `set-aside`, it may move them out of the way if it needs their place, but
 * must keep their content. With `refuse`, it must not touch them. The reason completes a sentence such as "keep volume
 * pg on node1: ".
 */
export type DeletionVerdict =
  | { readonly action: 'delete' }
  | { readonly action: 'set-aside' | 'refuse'; readonly reason: string };

/** Decides whether the swarm may delete data, must keep their content in an old copy, or must not touch them. */
export function judgeDeletion({ origin, otherWrites, isRequested = false }: DeletionFacts): DeletionVerdict {
  if (origin === 'unknown')
    return { action: 'refuse', reason: 'no record says that the swarm made it or was given it' };
  if (otherWrites === 'none') return { action: 'delete' };
  if (otherWrites === 'some') return { action: 'set-aside', reason: 'something outside the swarm has written to it' };
  // The node cannot tell whether others have written. Data that the swarm has created never had another writer, so they
  // are deleted on request. Data that a user has handed over had one, which may have written again.
  if (origin === 'made' && isRequested) return { action: 'delete' };
  return { action: 'set-aside', reason: 'its node cannot tell whether something outside the swarm has written to it' };
}
