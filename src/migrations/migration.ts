import type { Random } from '../base/index.js';
import type { ReadTransaction, WriteTransaction } from '../store/index.js';

/** Rewrites one object, or a few that belong together. It is atomic, and must fit into one transaction. */
export type Step = (tx: WriteTransaction, random: Random) => void;

/**
 * Finds the objects that are stored in one earlier form, and returns a step for each.
 *
 * No version is recorded: the objects themselves show what is left to do. So a migration must not find what its steps
 * or the features have written. The previous release must read the result, because it may lead again during an upgrade.
 */
export type Migration = (tx: ReadTransaction) => readonly Step[];
