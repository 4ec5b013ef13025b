import assert from 'node:assert';

import type { ComposeContainer, SimMount } from '../../../src/sim/compose.js';
import { DATA_PATH } from '../careless/project.js';
import type { Copy } from '../judge/copies.js';
import type { Judge } from '../judge/judge.js';
import type { ComposeSwarm } from './swarm.js';

/** A node checks for other servers shortly before a task starts, and cannot see one that starts after that. */
const RACE_MS = 1_000;

/** One run of a container. It has a file in each of its mounts, which it overwrites with ever new rows. */
export interface Writer {
  /** Differs for each run. */
  readonly name: string;
  /** Undefined for a container of Compose. */
  readonly task: { readonly id: string; readonly stack: string; readonly slot: bigint } | undefined;
  /** As the Compose file names it. */
  readonly service: string;
  readonly node: string;
  readonly mounts: readonly SimMount[];
  readonly isRunning: () => boolean;
}

/** A mount of a writer, with the files in it. */
export interface Mounted extends Copy {
  readonly files: string[];
  readonly writer: Writer;
  readonly target: string;
  /** Of the rows that the writer writes there. */
  readonly series: string;
}

/** The program in the containers. */
export interface Application {
  /** Whether the application's users get their answers from this container. */
  isProduction(writer: Writer): boolean;
  /** Tells the judge what the container serves, and writes a row. */
  write(mounted: Mounted): void;
}

/** What an application can see. */
export interface Surroundings {
  readonly swarm: ComposeSwarm;
  readonly judge: Judge;
  readonly writers: Writers;
}

/** The containers that run, of tasks and of Compose. The swarm must not start a second one on a database. */
export class Writers {
  /** With the time of their start. */
  readonly #started = new Map<Writer, number>();

  constructor(
    private readonly swarm: ComposeSwarm,
    private readonly judge: Judge,
    private readonly application: () => Application,
  ) {}

  get running(): readonly Writer[] {
    return [...this.#started.keys()].filter((writer) => writer.isRunning());
  }

  /** The mounts of production's containers. */
  get served(): readonly Mounted[] {
    return this.running.flatMap((writer) => (this.application().isProduction(writer) ? this.#mounted(writer) : []));
  }

  /** @param isByUser the user may start a second server, but the swarm must not. */
  starts(writer: Writer, isByUser: boolean): void {
    if (!isByUser) this.#checkAlone(writer);
    this.#started.set(writer, this.swarm.cluster.clock.monotonicMs());
    this.write(writer);
  }

  writeAll(): void {
    for (const writer of this.#started.keys()) {
      if (writer.isRunning()) this.write(writer);
      else this.#started.delete(writer);
    }
  }

  write(writer: Writer): void {
    for (const mounted of this.#mounted(writer)) this.application().write(mounted);
  }

  /** The container writes a file outside its mounts, and a line of its log. */
  writeOutside(container: ComposeContainer, size: 'small' | 'large' = 'small'): void {
    const newRow = (kind: string): string => this.judge.newRow(`${kind}${this.judge.seen.rows}`);
    container.files.push(size === 'small' ? `/srv/ledger/${newRow('small')}` : `/srv/cache/${newRow('large')}.large`);
    container.log.push(newRow('logged'));
  }

  #mounted(writer: Writer): readonly Mounted[] {
    const { name, node } = writer;
    return writer.mounts.map(({ source, target }) => {
      const files = this.swarm.files(node, source);
      assert(files !== undefined, `${source} on ${node} is gone, while ${name} runs on it`);
      return { name: source, node, files, writer, target, series: `${name}@${target.split('/').at(-1)}` };
    });
  }

  #checkAlone(writer: Writer): void {
    const files = this.#databaseOf(writer);
    const nowMs = this.swarm.cluster.clock.monotonicMs();
    for (const [other, sinceMs] of this.#started) {
      const isRace = other.task === undefined && nowMs - sinceMs <= RACE_MS;
      const isRival = files !== undefined && other.isRunning() && this.#databaseOf(other) === files;
      assert(!isRival || isRace, `${writer.name} starts on ${writer.node}, while ${other.name} has its database open`);
    }
  }

  #databaseOf({ node, mounts }: Writer): readonly string[] | undefined {
    const mount = mounts.find(({ target }) => target === DATA_PATH);
    return mount && this.swarm.files(node, mount.source);
  }
}
