import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { MINUTE_MS, SECOND_MS } from '../../src/base/index.js';
import { stopAtEnd } from '../harness/child.js';
import type { MemberReport } from './member.js';

const execute = promisify(execFile);

const MEMBER = fileURLToPath(new URL('member.js', import.meta.url));
/** Time for the members to rest again after a cut, and the range of the random wait after it. */
const SETTLE_MS = 4.5 * SECOND_MS;
const PHASE_MS = SECOND_MS;

interface Host {
  readonly address: string;
  /** Its port at the bridge. */
  readonly port: string;
  readonly child: ChildProcess;
  report: MemberReport;
}

/** A swarm of gossip members, each in its own network namespace on one bridge. */
export class Group {
  /** How often a member has avoided a host although both were connected. */
  falseAlarms = 0;
  readonly #hosts: Host[] = [];
  readonly #reports = new EventEmitter();
  /** Runs all along, because the start of a program would blur the time of a cut. */
  readonly #ip = spawn('ip', ['-batch', '-'], { stdio: ['pipe', 'inherit', 'inherit'] });
  readonly #bridge: string;
  #victim: Host | undefined;

  private constructor(private readonly index: number) {
    this.#bridge = `bridge${index}`;
    stopAtEnd(this.#ip);
  }

  static async start(index: number, size: number): Promise<Group> {
    const group = new Group(index);
    await execute('ip', ['link', 'add', group.#bridge, 'up', 'type', 'bridge']);
    for (let at = 1; at <= size; at++) await group.#add(at);
    await group.#untilWhole();
    return group;
  }

  get pids(): readonly number[] {
    return this.#hosts.map(({ child }) => Number(child.pid));
  }

  /** Drops one in a hundred of the packets that arrive at each host. */
  async losePackets(): Promise<void> {
    const chain = 'chain input { type filter hook input priority 0; numgen random mod 100 0 drop; }';
    for (const { child } of this.#hosts) await inside(child, 'nft', `table inet loss { ${chain}; }`);
  }

  /** Cuts off a random host at a random time. Returns the milliseconds until all others avoid it. */
  async cut(): Promise<number> {
    await setTimeout(SETTLE_MS + Math.random() * PHASE_MS);
    const victim = this.#hosts[Math.floor(Math.random() * this.#hosts.length)] as Host;
    const others = this.#hosts.filter((host) => host !== victim);
    this.#victim = victim;
    const cutNs = process.hrtime.bigint();
    // No device loses its carrier, so nothing tells the hosts.
    this.#ip.stdin.write(`link set ${victim.port} nomaster\n`);
    await this.#until(() => others.every(({ report }) => !report.answering.includes(victim.address)));
    const ms = Math.max(...others.map(({ report }) => Number(report.atNs - cutNs) / 1e6));
    this.#ip.stdin.write(`link set ${victim.port} master ${this.#bridge}\n`);
    await this.#untilWhole();
    return ms;
  }

  async #add(at: number): Promise<void> {
    const address = `10.${this.index}.0.${at}`;
    const port = `port${this.index}-${at}`;
    const child = spawn('unshare', ['--net', process.execPath, MEMBER, address, `10.${this.index}.0.1`], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      serialization: 'advanced',
    });
    stopAtEnd(child);
    const [report] = (await once(child, 'message')) as [MemberReport];
    const host = { address, port, child, report };
    this.#hosts.push(host);
    child.on('message', (next) => this.#onReport(host, next as MemberReport));
    const peer = ['peer', 'name', 'eth0', 'netns', String(child.pid)];
    await execute('ip', ['link', 'add', port, 'up', 'master', this.#bridge, 'type', 'veth', ...peer]);
    await inside(child, 'ip', 'address', 'add', `${address}/24`, 'dev', 'eth0');
    await inside(child, 'ip', 'link', 'set', 'eth0', 'up');
    child.send('start');
  }

  #onReport(host: Host, report: MemberReport): void {
    const avoided = host.report.answering.filter((address) => !report.answering.includes(address));
    if (host !== this.#victim) this.falseAlarms += avoided.filter((one) => one !== this.#victim?.address).length;
    host.report = report;
    this.#reports.emit('report');
  }

  async #untilWhole(): Promise<void> {
    await this.#until(() => this.#hosts.every(({ report }) => report.answering.length === this.#hosts.length));
    // The host that was cut off may give up on the others just as it returns.
    await setTimeout(SECOND_MS / 2);
    this.#victim = undefined;
  }

  async #until(isReached: () => boolean): Promise<void> {
    const signal = AbortSignal.timeout(MINUTE_MS);
    while (!isReached()) await once(this.#reports, 'report', { signal });
  }
}

async function inside({ pid }: ChildProcess, ...command: readonly string[]): Promise<void> {
  await execute('nsenter', [`--net=/proc/${pid}/ns/net`, ...command]);
}
