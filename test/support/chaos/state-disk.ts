import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  rmdirSync,
  statfsSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';

import { runCommand } from '../engines/docker-cli.js';
import { cgroupParent } from '../runner/scratch.js';

/** Enough for what an hour of faults writes. The file behind it only takes the space that is used. */
const DISK_BYTES = 4 * 2 ** 30;
/** Space that is left for `dd`, which uses every block. The manager may write some of it at the same time. */
const LAST_BYTES = 32 * 2 ** 20;
/** Writes per second of a slow disk. Each sync needs two or three. */
const SLOW_WRITES_PER_S = 20;
const FILLERS = ['filler', 'last-filler'];
/** Where and how control groups v2 or v1 limit the writes to a block device. */
const IO = existsSync('/sys/fs/cgroup/cgroup.controllers')
  ? { root: '/sys/fs/cgroup', file: 'io.max', slow: `wiops=${SLOW_WRITES_PER_S}`, fast: 'wiops=max' }
  : { root: '/sys/fs/cgroup/blkio', file: 'blkio.throttle.write_iops_device', slow: SLOW_WRITES_PER_S, fast: 0 };

/** Thaws the file system when its input ends, which it also does if the test is killed, and after five minutes. */
const FREEZER = `trap '' INT TERM HUP PIPE; cd /; fsfreeze --freeze "$0" || exit; echo frozen
timeout 300 cat; fsfreeze --unfreeze "$0"`;

/** A small separate file system for a node's state. Tests can fill it, slow it down and freeze it. */
export class StateDisk {
  readonly #image: string;
  readonly #mountPoint: string;
  readonly #group: string;

  private constructor(directory: string, name: string, mountPoint: string) {
    this.#image = join(directory, `${name}.img`);
    this.#mountPoint = mountPoint;
    this.#group = `${IO.root}${cgroupParent(directory)}-${name}`;
  }

  /** Creates and mounts the file system. The clean-up of `directory` unmounts it. */
  static async mount(directory: string, name: string, mountPoint: string, bytes = DISK_BYTES): Promise<StateDisk> {
    const disk = new StateDisk(directory, name, mountPoint);
    writeFileSync(disk.#image, '');
    truncateSync(disk.#image, bytes);
    mkdirSync(mountPoint, { recursive: true, mode: 0o700 });
    await must('mkfs.ext4', ['-q', '-m', '0', disk.#image]);
    await must('mount', ['-o', 'loop', disk.#image, mountPoint]);
    return disk;
  }

  /** The same for a Docker engine, below its data directory. */
  static async mountForEngine(directory: string, name: string, data: string): Promise<StateDisk> {
    mkdirSync(data, { recursive: true });
    // An engine mounts its data over itself unless that is a shared mount already. This would hide the disk.
    await must('mount', ['--bind', data, data]);
    await must('mount', ['--make-shared', data]);
    return StateDisk.mount(directory, name, join(data, 'swarm'));
  }

  /** Fills the disk completely, or but for so many bytes. */
  async fill(leftBytes?: number): Promise<void> {
    const { bavail, blocks, bsize } = statfsSync(this.#mountPoint);
    if (blocks * bsize > DISK_BYTES) throw new Error(`${this.#mountPoint} is not mounted any more`);
    const [reserved, last] = FILLERS.map((name) => join(this.#mountPoint, name)) as [string, string];
    const reservedBytes = bavail * bsize - (leftBytes ?? LAST_BYTES);
    if (reservedBytes > 0) await must('fallocate', ['--length', String(reservedBytes), reserved]);
    if (leftBytes !== undefined) return;
    // dd fails when the disk is full, as intended.
    await runCommand('dd', ['if=/dev/zero', `of=${last}`, 'bs=1024'], { timeoutMs: 60_000 });
  }

  /** Frees the space that {@link fill} used. */
  free(): void {
    for (const name of FILLERS) rmSync(join(this.#mountPoint, name), { force: true });
  }

  /** Lets every write wait while the work runs, as the snapshot of a virtual machine does. */
  async whileFrozen<T>(work: () => Promise<T>): Promise<T> {
    // For a plain directory, fsfreeze would freeze the file system of this machine.
    const isMounted = statSync(this.#mountPoint).dev !== statSync(dirname(this.#mountPoint)).dev;
    if (!isMounted) throw new Error(`${this.#mountPoint} is not mounted any more`);
    const freezer = spawn('sh', ['-c', FREEZER, this.#mountPoint], {
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    });
    const ended = once(freezer, 'exit');
    try {
      const [first] = (await Promise.race([once(freezer.stdout, 'data'), ended])) as [unknown];
      if (String(first) !== 'frozen\n') throw new Error(`cannot freeze ${this.#mountPoint}`);
      return await work();
    } finally {
      freezer.stdin.end();
      await ended;
    }
  }

  /** Limits the process's writes per second. Returns false if this machine does not support that. */
  slow(pid: number): boolean {
    if (!existsSync(join(IO.root, 'cgroup.procs'))) return false;
    mkdirSync(this.#group, { recursive: true });
    const limit = join(this.#group, IO.file);
    if (!existsSync(limit)) return false;
    writeFileSync(limit, `${this.#device()} ${IO.slow}`);
    writeFileSync(join(this.#group, 'cgroup.procs'), String(pid));
    return true;
  }

  /** Removes the limits of {@link slow}. */
  speedUp(): void {
    if (!existsSync(this.#group)) return;
    writeFileSync(join(this.#group, IO.file), `${this.#device()} ${IO.fast}`);
    for (const pid of readFileSync(join(this.#group, 'cgroup.procs'), 'utf8').split('\n').filter(Boolean)) {
      writeFileSync(join(IO.root, 'cgroup.procs'), pid);
    }
    rmdirSync(this.#group);
  }

  #device(): string {
    const { dev } = statSync(this.#mountPoint);
    return `${(dev >> 8) & 0xfff}:${dev & 0xff}`;
  }
}

async function must(program: string, args: readonly string[]): Promise<void> {
  const { code, stderr } = await runCommand(program, args, { timeoutMs: 30_000 });
  if (code !== 0) throw new Error(`${program} ${args.join(' ')}: ${stderr.trim()}`);
}
