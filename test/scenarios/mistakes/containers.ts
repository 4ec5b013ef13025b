import type { SimScripts } from '../../../src/sim/executor.js';
import type { Journal } from './journal.js';
import { behaviourOf, isSame, textOf, versionOf, type Version } from './versions.js';

export interface Container {
  readonly version: Version;
  readonly startMs: number;
  /** Infinity while it runs. */
  endMs: number;
  state: 'running' | 'crashed' | 'succeeded' | 'stopped';
}

/** What the executors really ran, whatever the managers believe. */
export class Containers {
  /** By the name of their service or run. */
  readonly #all = new Map<string, Container[]>();
  /** By task id. A restarted agent has no secrets initially, but its containers keep theirs. */
  readonly #given = new Map<string, Version>();

  constructor(private readonly journal: Journal) {}

  readonly script: SimScripts = (task, dependencies) => {
    const { journal } = this;
    const name = task.serviceAnnotations?.name ?? '';
    const dataOf = (id: string): string => new TextDecoder().decode(dependencies.secret(id)?.spec?.data);
    const version = this.#given.get(task.id) ?? versionOf(task.spec, dataOf);
    this.#given.set(task.id, version);
    const behaviour = behaviourOf(version);
    let container: Container;
    const note = (): void => journal.note(`    ${name}.${task.slot} ${container.state}: ${textOf(version)}`);
    return {
      ...behaviour,
      startMs: 300,
      shutdownMs: 300,
      onStart: () => {
        container = { version, startMs: journal.nowMs, endMs: Infinity, state: 'running' };
        this.#all.set(name, [...this.of(name), container]);
        note();
      },
      onExit: (exitCode) => {
        const isDone = journal.nowMs - container.startMs >= (behaviour.runMs ?? Infinity);
        container.state = exitCode !== 0 ? 'crashed' : isDone ? 'succeeded' : 'stopped';
        container.endMs = journal.nowMs;
        note();
      },
    };
  };

  /** Oldest first. */
  of(name: string, version?: Version): readonly Container[] {
    const all = this.#all.get(name) ?? [];
    return version === undefined ? all : all.filter((each) => isSame(each.version, version));
  }

  running(name: string): readonly Container[] {
    return this.of(name).filter(({ state }) => state === 'running');
  }

  crashes(name: string, version?: Version): readonly Container[] {
    return this.of(name, version).filter(({ state }) => state === 'crashed');
  }

  runsExactly(name: string, version: Version, replicas: number): boolean {
    const running = this.running(name);
    return running.length === replicas && running.every((each) => isSame(each.version, version));
  }
}
