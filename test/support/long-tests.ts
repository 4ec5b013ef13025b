/**
 * The options of a slow test or group on which no later test of its file builds. A plain `npm test` skips it. It runs
 * in `npm run test:all`, when its file is named, and when CI chooses its file.
 */
export const IN_FULL_RUN = { tags: ['long'] };

export function inFullRunIf(isLong: boolean): { readonly tags: string[] } {
  return isLong ? IN_FULL_RUN : { tags: [] };
}
