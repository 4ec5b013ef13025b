/**
 * The options of a test or group that `npm test` leaves to `npm run test:all`. Use them for a slow test that varies one
 * which stays, and on which no later test of its file builds.
 */
export const IN_FULL_RUN = { tags: ['long'] };

export function inFullRunIf(isLong: boolean): { readonly tags: string[] } {
  return isLong ? IN_FULL_RUN : { tags: [] };
}
