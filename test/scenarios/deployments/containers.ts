import type { TaskSpec } from '../../../src/api/index.js';
import type { SimScript, SimScripts } from '../../../src/sim/executor.js';
import { containerOf } from '../mistakes/versions.js';
import type { Log } from './checks.js';
import type { Program } from './stack-file.js';

export const MIGRATION = 'shop_migrate';

/** The exit code of containers whose node loses its power. */
const KILLED = 137;

/** Until the leader counts a node as down, it cannot know that its containers have ended. A new leader waits again. */
const UNNOTICED_MS = 90_000;

const PROGRAMS: Readonly<Record<Program, SimScript>> = {
  serves: {},
  crashes: { runMs: 500, exitCode: 1 },
  'crashes-late': { runMs: 20_000, exitCode: 1 },
  works: { runMs: 1_000 },
  slow: { runMs: 15_000 },
  // Only the first attempt of each run.
  flaky: { runMs: 100, exitCode: 1 },
  fails: { runMs: 100, exitCode: 1 },
  'fails-late': { runMs: 8_000, exitCode: 1 },
  hangs: {},
};

export interface Container {
  readonly service: string;
  /** Such as `app:7 serves key:3`. */
  readonly version: string;
  readonly release: number;
  readonly program: Program;
  /** Tells the runs of a job apart. */
  readonly run: string;
  readonly startMs: number;
  /** Infinity while it runs. */
  endMs: number;
  state: 'running' | 'crashed' | 'completed' | 'stopped' | 'lost';
}

/** What a service should run. */
export interface Wanted {
  readonly service: string;
  readonly version: string;
  readonly replicas: number;
}

export function versionOf(spec: TaskSpec | undefined, dataOf: (secretId: string) => string): string {
  const { image, args, env, secrets } = containerOf(spec);
  const touches = env.filter((entry) => entry.startsWith('TOUCH='));
  return [image, ...args, ...secrets.map(({ secretId }) => dataOf(secretId)), ...touches].join(' ');
}

/** What the executors really ran, whatever the managers believe. */
export class Containers {
  /** Oldest first. */
  readonly all: Container[] = [];
  /** By task id. A restarted agent has no secrets initially, but its containers keep theirs. */
  readonly #given = new Map<string, string>();

  constructor(private readonly log: Log) {}

  readonly script: SimScripts = (task, dependencies) => {
    const { log } = this;
    const { image, args, healthcheck } = containerOf(task.spec);
    const [service, program] = [task.serviceAnnotations?.name ?? '', args[0] as Program];
    const dataOf = (id: string): string => new TextDecoder().decode(dependencies.secret(id)?.spec?.data);
    const version = this.#given.get(task.id) ?? versionOf(task.spec, dataOf);
    this.#given.set(task.id, version);
    const run = `${task.serviceId} ${task.jobIteration?.index}`;
    const isAgain = program === 'flaky' && this.all.some((each) => each.run === run);
    const behaviour = PROGRAMS[isAgain ? 'works' : program];
    const facts = { service, version, program, release: Number(image.split(':')[1]) };
    let container: Container;
    const note = (): void => log.note(`    ${service}.${task.slot} ${container.state}: ${version}`);
    return {
      ...behaviour,
      unhealthy: program === 'crashes' && healthcheck !== undefined,
      startMs: 300,
      shutdownMs: 300,
      onStart: () => {
        container = { ...facts, run, startMs: log.nowMs, endMs: Infinity, state: 'running' };
        this.all.push(container);
        note();
      },
      onExit: (exitCode) => {
        const isDone = log.nowMs - container.startMs >= (behaviour.runMs ?? Infinity);
        const failure = exitCode === KILLED ? 'lost' : 'crashed';
        container.state = exitCode !== 0 ? failure : isDone ? 'completed' : 'stopped';
        container.endMs = log.nowMs;
        note();
      },
    };
  };

  of(service: string): readonly Container[] {
    return this.all.filter((each) => each.service === service);
  }

  runningAt(service: string, atMs: number): readonly Container[] {
    return this.of(service).filter(({ startMs, endMs }) => startMs <= atMs && atMs < endMs);
  }

  /** Those that had ended with their node shortly before. */
  lostAt(service: string, atMs: number): readonly Container[] {
    return this.of(service).filter(
      ({ state, endMs }) => state === 'lost' && endMs <= atMs && atMs < endMs + UNNOTICED_MS,
    );
  }

  ranExactly({ service, version, replicas }: Wanted, atMs: number): boolean {
    const running = this.runningAt(service, atMs);
    const lost = this.lostAt(service, atMs).filter((each) => each.version === version);
    const isEnough = running.length <= replicas && running.length + lost.length >= replicas;
    return isEnough && running.every((each) => each.version === version && each.program !== 'crashes');
  }

  textAt(service: string, atMs: number): string {
    return `${service} runs [${this.runningAt(service, atMs)
      .map(({ version }) => version)
      .join(', ')}]`;
  }
}
