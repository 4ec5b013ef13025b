/** What the reporter writes for a file with tests in these states. */
export function resultOf(file: string, ...states: readonly ('passed' | 'failed' | 'skipped')[]) {
  return {
    file,
    state: (['failed', 'passed'] as const).find((state) => states.includes(state)) ?? 'skipped',
    seconds: 20,
    tests: states.map((name) => ({ name, state: name })),
  };
}
