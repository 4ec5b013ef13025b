/** Something that a host must not pile up. */
export interface Gauge {
  readonly name: string;
  /** By how much the last third of a run may lie above the middle third. The first is for warming up. */
  readonly slack: number;
  /** It rises and drops in long waves, so its peaks are compared instead of its medians. */
  readonly hasWaves?: boolean;
}

/** The level of each third of the readings. */
export function levelsOf({ hasWaves = false }: Gauge, readings: readonly number[]): readonly [number, number, number] {
  const level = (third: number): number => {
    const part = readings.slice((third * readings.length) / 3, ((third + 1) * readings.length) / 3);
    return part.sort((a, b) => a - b).at(hasWaves ? -1 : part.length / 2) ?? NaN;
  };
  return [level(0), level(1), level(2)];
}

export function levelsOff(gauge: Gauge, readings: readonly number[]): boolean {
  const [, middle, last] = levelsOf(gauge, readings);
  return last <= middle + gauge.slack;
}
