import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';

import type { Dockerd } from '../engines/dockerd.js';
import { cgroupParent } from '../runner/scratch.js';

const ROOT = '/sys/fs/cgroup';
const IS_V2 = existsSync(`${ROOT}/cgroup.controllers`);
const CONTROLLERS = ['memory', 'pids', 'cpu'] as const;
const CPU_PERIOD_US = 100_000;

type Controller = (typeof CONTROLLERS)[number];

interface NodeSize {
  readonly memoryBytes: number;
  readonly pids: number;
  readonly cpus: number;
}

/** Hard limits for all containers of an engine together, so that a test can exhaust them without harm to the machine. */
export class SmallNode {
  readonly #group: string;

  /** Call it before the engine's first container. The lab removes the control groups. */
  constructor(dockerd: Dockerd, { memoryBytes, pids, cpus }: NodeSize) {
    this.#group = cgroupParent(dockerd.directory);
    if (IS_V2) writeFileSync(`${ROOT}/cgroup.subtree_control`, CONTROLLERS.map((name) => `+${name}`).join(' '));
    for (const controller of CONTROLLERS) mkdirSync(this.#path(controller, ''), { recursive: true });
    const quotaUs = cpus * CPU_PERIOD_US;
    this.#write('memory', IS_V2 ? 'memory.max' : 'memory.limit_in_bytes', memoryBytes);
    const swapFile = IS_V2 ? 'memory.swap.max' : 'memory.swappiness';
    if (existsSync(this.#path('memory', swapFile))) this.#write('memory', swapFile, 0);
    this.#write('pids', 'pids.max', pids);
    this.#write('cpu', IS_V2 ? 'cpu.max' : 'cpu.cfs_quota_us', quotaUs);
  }

  /** Whether all limits apply to the process. */
  confines(pid: number): boolean {
    const lines = readFileSync(`/proc/${pid}/cgroup`, 'utf8').split('\n');
    const memberships = lines.map((line) => line.split(':'));
    return CONTROLLERS.every((controller) =>
      memberships.some(
        ([, names = '', path = '']) =>
          (IS_V2 || names.split(',').includes(controller)) && path.startsWith(`${this.#group}/`),
      ),
    );
  }

  get processes(): number {
    return Number(this.#read('pids', 'pids.current'));
  }

  #read(controller: Controller, file: string): string {
    return readFileSync(this.#path(controller, file), 'utf8');
  }

  #write(controller: Controller, file: string, value: number): void {
    writeFileSync(this.#path(controller, file), String(value), { flag: 'r+' });
  }

  #path(controller: Controller, file: string): string {
    return `${IS_V2 ? ROOT : `${ROOT}/${controller}`}${this.#group}/${file}`;
  }
}
