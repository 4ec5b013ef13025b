import type { NodeRow } from './rows.js';
import type { Swarm } from './swarm.js';
import { isLive } from './task-kind.js';

/** The measured usage of a node or task. `disk` is in bytes. */
export interface Reading {
  readonly atMs: number;
  /** Processors in use. */
  readonly cpus?: number;
  readonly memory?: number;
  readonly disk?: number;
  readonly diskTotal?: number;
}

/** The id of the node or the service that a browser asks for. */
export interface UsageQuery {
  readonly node?: string;
  readonly service?: string;
}

/** Measured usage, by the id of the node or task. */
export interface Usage {
  readonly nodes: Readonly<Record<string, Reading>>;
  readonly tasks: Readonly<Record<string, Reading>>;
  /** Why there are no measurements. */
  readonly missing?: string;
  /** The command that has nodes measured that do not report by themselves. */
  readonly command?: string;
}

/** `CPU 20 %, memory 85 %, disk 40 %`; empty without a measurement. */
export function shares(used: Reading | undefined, { cpus, memory }: Pick<NodeRow, 'cpus' | 'memory'>): string {
  const share = (name: string, some: number | undefined, all: number | undefined): string =>
    some === undefined || all === undefined || all === 0 ? '' : `${name} ${Math.round((100 * some) / all)} %`;
  return [
    share('CPU', used?.cpus, cpus),
    share('memory', used?.memory, memory),
    share('disk', used?.disk, used?.diskTotal),
  ]
    .filter((text) => text !== '')
    .join(', ');
}

/** What the tasks of a node reserve. */
export interface Reserved {
  readonly cpus: number;
  readonly memory: number;
  /** Number of tasks that run there or are about to. */
  readonly tasks: number;
}

export function reservedOn(swarm: Swarm, node: Pick<NodeRow, 'id'>): Reserved {
  let cpus = 0;
  let memory = 0;
  let tasks = 0;
  for (const task of swarm.tasksOfNode(node.id).values()) {
    if (!isLive(task)) continue;
    cpus += task.cpus ?? 0;
    memory += task.memory ?? 0;
    tasks++;
  }
  return { cpus, memory, tasks };
}
