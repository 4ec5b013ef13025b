/** In the command line of a test: the user repeats a refused command with the ids that it has printed. */
export const PRINTED = 'PRINTED';

/** Tests run these to see what follows. `test/scenarios/stacks/losses.test.ts` has their refusals. */
const MEANT = /\b(data assign|node (rm|remove))\b|--to-compose/;

/** The ids that a refusal asks for. */
export function printedIds(output: string): string | undefined {
  return [...output.matchAll(/(?:--lose |com\.swarmkit\.lose=)(\S+@[\da-f]{6})/g)].at(-1)?.[1];
}

/**
 * Runs a command as a user who accepts its losses, if it has `--lose PRINTED` or is there to give something up. Any other
 * command runs once, as it is.
 * @param refusalOf the output of an attempt that has failed.
 */
export async function acceptingLosses<T>(
  args: readonly string[],
  run: (args: readonly string[]) => Promise<T>,
  refusalOf: (outcome: T) => string | undefined,
): Promise<T> {
  const at = args.indexOf(PRINTED);
  const isMeant = at > 0 || (MEANT.test(args.join(' ')) && !args.includes('--lose'));
  const plain = at > 0 ? args.toSpliced(at - 1, 2) : args;
  const outcome = await run(plain);
  const ids = isMeant ? printedIds(refusalOf(outcome) ?? '') : undefined;
  return ids === undefined ? outcome : run([...plain, '--lose', ids]);
}
