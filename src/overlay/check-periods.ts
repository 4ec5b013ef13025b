import type { WantedPlace } from './facts.js';

/** Places are read again this often, to repair what other programs have changed. */
export const CHECK_PERIOD_MS = 60_000;
/** A VPN's daemon may flush all IPsec entries when it restarts. */
const ENCRYPTION_CHECK_PERIOD_MS = 10_000;
/** So many networks are read in that period, and as many containers. More take turns. */
const READ_PER_PERIOD = 4;

/** The period between two readings of each place. Together they cost the same, however many places there are. */
export function checkPeriods(places: readonly WantedPlace[]): (wanted: WantedPlace) => number {
  const inTurn = places.filter(({ isIngress }) => isIngress !== true);
  const byKind = Map.groupBy(inTurn, ({ place }) => place.kind);
  return ({ place: { kind }, isIngress = false }) => {
    if (kind === 'encryption') return ENCRYPTION_CHECK_PERIOD_MS;
    const count = isIngress ? 1 : (byKind.get(kind)?.length ?? 1);
    return CHECK_PERIOD_MS * Math.max(count / READ_PER_PERIOD, 1);
  };
}
