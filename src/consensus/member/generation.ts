/** More elections than a group ever holds. */
const TERMS_PER_GENERATION = 1_000_000n;

/**
 * A forced new cluster, or one that is restored from a backup, begins a new generation. The generation is the upper
 * part of the term, so every member learns and stores it, whatever program it runs. It is 0 until the first such start.
 */
export function generationOf(term: bigint): bigint {
  return term / TERMS_PER_GENERATION;
}

/**
 * The term with which a new generation begins. Its number is the time in seconds, so that the later of two forced
 * clusters has the higher one, although neither knows of the other.
 */
export function nextGenerationTerm(term: bigint, nowMs: number): bigint {
  const next = generationOf(term) + 1n;
  const seconds = BigInt(Math.floor(nowMs / 1_000));
  return (seconds > next ? seconds : next) * TERMS_PER_GENERATION;
}
