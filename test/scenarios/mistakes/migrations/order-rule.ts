import type { SimScript, SimScripts } from '../../../../src/sim/executor.js';
import type { Journal } from '../journal.js';
import { containerOf } from '../versions.js';
import { MIGRATIONS, type Migration, type Part } from './shop.js';

interface Start {
  readonly part: Part;
  readonly release: number;
  /** The newest release whose migration had completed by then. */
  readonly migrated: number;
  isRunning: boolean;
}

/** New code never runs before its migration has completed. The rule sees only what the executors run. */
export class OrderRule {
  readonly #starts: Start[] = [];
  #migrated = 0;

  constructor(private readonly journal: Journal) {}

  readonly script: SimScripts = ({ spec, serviceAnnotations }) => {
    const { journal } = this;
    const { image, args } = containerOf(spec);
    const [part, release] = [serviceAnnotations?.name.split('_')[1] as Part, Number(image.split(':')[1])];
    const behaviour: SimScript =
      part === 'migrate' ? MIGRATIONS[args[0] as Migration] : part === 'seed' ? MIGRATIONS.works : {};
    let start: Start;
    let endsAtMs = Infinity;
    return {
      ...behaviour,
      startMs: 300,
      shutdownMs: 300,
      onStart: () => {
        start = { part, release, migrated: this.#migrated, isRunning: true };
        endsAtMs = Math.floor(journal.nowMs + (behaviour.runMs ?? Infinity));
        this.#starts.push(start);
        journal.note(`    ${part} starts: ${image}`);
      },
      onExit: (exitCode) => {
        start.isRunning = false;
        const isDone = exitCode === 0 && journal.nowMs >= endsAtMs;
        if (part === 'migrate' && isDone) this.#migrated = Math.max(this.#migrated, release);
        journal.note(`    ${part} ${isDone ? 'completes' : `ends with ${exitCode}`}: ${image}`);
      },
    };
  };

  get migrated(): number {
    return this.#migrated;
  }

  check(): void {
    for (const { part, release, migrated } of this.#starts) {
      if (part === 'db' || part === 'migrate') continue;
      const otherwise = `it started when the last completed migration was that of release ${migrated}`;
      this.journal.judge('order: new code follows its migration', `${part} ${release}`, release <= migrated, otherwise);
    }
  }

  /** The release of each container that has ever started. */
  started(part: Part): readonly number[] {
    return this.#starts.filter((each) => each.part === part).map(({ release }) => release);
  }

  running(part: Part): readonly number[] {
    return this.#starts.filter((each) => each.part === part && each.isRunning).map(({ release }) => release);
  }
}
