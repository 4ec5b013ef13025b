/** Whether only what people notice first is measured: no floors of the agents, warmed-up managers or event loops. */
export const IS_QUICK = process.argv.includes('--quick');

/** The value of an environment variable, or else the one for this kind of run. */
export function setting(
  variable: string,
  { usual, quick }: { readonly usual: number; readonly quick: number },
): number {
  return Number(process.env[variable] ?? (IS_QUICK ? quick : usual));
}
