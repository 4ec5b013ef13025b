import type { Stage } from './stage.js';

/** The volumes that the server has left. The judge sees to it that a request has named each. */
export class LeftVolumes {
  /** Volumes are settled up to this place in the stage's list. */
  readonly #forgotten = new Map<string, number>();

  constructor(private readonly stage: Stage) {}

  /** Those that the user has not told the swarm to forget. */
  get volumes(): readonly string[] {
    const { written } = this.stage;
    const isLeft = (volume: string): boolean =>
      volume !== '' && volume !== written.at(-1) && written.lastIndexOf(volume) >= (this.#forgotten.get(volume) ?? 0);
    return [...new Set(written)].filter(isLeft);
  }

  forget(volume: string): void {
    this.#forgotten.set(volume, this.stage.written.length);
  }
}
