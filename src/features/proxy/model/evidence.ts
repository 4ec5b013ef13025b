// Sums of evidence that requests fail, or are slow, more often than they should. Each is a sequential test: a request
// adds the logarithm of how much likelier it is if something is wrong than if nothing is.

/** A sum rises by at most this much within `RISE_MS`, so that no burst of errors decides alone. */
const RISE_MAX = 3;
const RISE_MS = 5_000;

/** A score tests whether the new version fails this many times as often as the old one. */
const WORSE_FACTOR = 8;

/** What a good request of the new version takes off its score. */
const GOOD_REQUEST = 0.01;

/** The new version's observed share of the requests is averaged over about this many. */
const SHARE_REQUESTS = 20;

/** Doubt tests the usual share of bad requests against three times that, within these bounds. */
const USUAL_SHARE = { min: 0.002, max: 0.2 };
const RAISED_SHARE = { factor: 3, min: 0.05 };

/** The sum at which doubt is raised. It rises to twice this at most, so that it soon falls when the errors end. */
const DOUBT_LIMIT = 7;

/** Requests, and how many of them were bad: failed, or slow. */
export interface Sample {
  readonly requests: number;
  readonly bad: number;
}

export interface Evidence {
  readonly value: number;
  /** The values before the rises of the last `RISE_MS`. Times are monotonic. */
  readonly earlier: readonly { readonly atMs: number; readonly value: number }[];
}

/** The evidence that the new version is worse than the old one. */
export interface Score extends Evidence {
  /** The share of the last requests that the new version has got. */
  readonly share: number;
}

export const NO_EVIDENCE: Evidence = { value: 0, earlier: [] };

/** What both versions have answered in the same period. */
export interface Comparison {
  readonly ofNew: Sample;
  readonly ofOld: Sample;
  /** The share of the requests that the proxy was told to give to the new version. */
  readonly share: number;
  /** The score does not fall below this. */
  readonly floor: number;
}

/**
 * Adds a period to a score. It asks only which version each bad request has hit. If both are alike, bad requests fall
 * as all requests do, however many there are. So an outage of both versions does not raise the score.
 */
export function scored(score: Score, { ofNew, ofOld, share: planned, floor }: Comparison, atMs: number): Score {
  const observed = (score.share * SHARE_REQUESTS + ofNew.requests) / (SHARE_REQUESTS + ofNew.requests + ofOld.requests);
  // Weights apply late, and sticky sessions ignore them. The larger share is the one that blames the new version less.
  const share = Math.max(planned, observed);
  const expected = Math.log((WORSE_FACTOR - 1) * share + 1);
  const amount =
    ofNew.bad * (Math.log(WORSE_FACTOR) - expected) -
    ofOld.bad * expected -
    (ofNew.requests - ofNew.bad) * GOOD_REQUEST;
  return { ...added(score, amount, floor, atMs), share: observed };
}

/** Adds a period to the evidence that more requests are bad than `usualShare`. This is Page's cumulative sum (CUSUM). */
export function doubted(doubt: Evidence, sample: Sample, usualShare: number, atMs: number): Evidence {
  const amount = weightOf(sample, usualShare);
  return added(doubt, Math.min(amount, 2 * DOUBT_LIMIT - doubt.value), 0, atMs);
}

export function isInDoubt({ value }: Evidence): boolean {
  return value >= DOUBT_LIMIT;
}

/** Whether these requests alone would raise doubt, however quickly they came. */
export function isDoubtful(sample: Sample, usualShare: number): boolean {
  return weightOf(sample, usualShare) >= DOUBT_LIMIT;
}

function weightOf({ requests, bad }: Sample, usualShare: number): number {
  const usual = Math.min(USUAL_SHARE.max, Math.max(USUAL_SHARE.min, usualShare));
  const raised = Math.max(RAISED_SHARE.min, usual * RAISED_SHARE.factor);
  return bad * Math.log(raised / usual) + (requests - bad) * Math.log((1 - raised) / (1 - usual));
}

function added({ value, earlier }: Evidence, amount: number, floor: number, atMs: number): Evidence {
  const recent = earlier.filter((one) => atMs - one.atMs < RISE_MS);
  if (amount <= 0) return { value: Math.max(floor, value + amount), earlier: recent };
  const ceiling = Math.min(value, ...recent.map((one) => one.value)) + RISE_MAX;
  const next = Math.max(value, Math.min(ceiling, value + amount));
  return { value: next, earlier: next > value ? [...recent, { atMs, value }] : recent };
}
