import { containerOfSpec, type Task } from '../../../src/api/index.js';
import { cutAt } from '../../../src/base/index.js';
import type { SimScript } from '../../../src/sim/index.js';
import { mountsOf, type ComposeSwarm } from './swarm.js';

const RUN_MS = 500;
const FILL_MS = 3_000;

interface Snapshot {
  /** As restic lists it. */
  readonly listed: { readonly id: string } & Readonly<Record<string, unknown>>;
  readonly volume: string;
  readonly files: readonly string[];
}

/** The jobs of backups and restores, and the snapshots that they keep. */
export class Repository {
  readonly #snapshots: Snapshot[] = [];

  constructor(private readonly swarm: ComposeSwarm) {}

  get ids(): readonly string[] {
    return this.#snapshots.map(({ listed }) => listed.id);
  }

  /** The volume of each snapshot, from the oldest. */
  get volumes(): readonly string[] {
    return this.#snapshots.map(({ volume }) => volume);
  }

  /** Undefined for the task of an application. */
  scriptOf(task: Task): SimScript | undefined {
    const [action, id] = containerOfSpec(task.spec)?.args ?? [];
    if (action === undefined) return undefined;
    if (action === 'backup') return { runMs: RUN_MS, onExit: (code) => code === 0 && this.#save(task) };
    if (action === 'start') return { runMs: RUN_MS };
    if (action === 'snapshots')
      return { runMs: RUN_MS, logs: [JSON.stringify(this.#snapshots.map(({ listed }) => listed))] };
    const { files = [] } = this.#snapshots.find(({ listed }) => listed.id === id) ?? {};
    return { runMs: FILL_MS, onExit: (code) => code === 0 && this.#filesOf(task).splice(0, Infinity, ...files) };
  }

  #save(task: Task): void {
    const { source = '', target = '' } = mountsOf(task)[0] ?? {};
    const files = [...this.#filesOf(task)];
    const variables = new Map(containerOfSpec(task.spec)?.env.map((entry) => cutAt(entry, '=')));
    const listed = {
      id: (0xa0 + this.#snapshots.length).toString(16),
      time: new Date(this.swarm.cluster.clock.nowMs()).toISOString(),
      hostname: `${variables.get('BACKUP_HOST')}@${variables.get('BACKUP_SWARM')}`,
      paths: [target],
      tags: ['complete', `volume:${source}`],
    };
    this.#snapshots.push({ listed, volume: source, files });
  }

  #filesOf(task: Task): string[] {
    return this.swarm.files(this.swarm.nodeOf(task), mountsOf(task)[0]?.source ?? '') ?? [];
  }
}
