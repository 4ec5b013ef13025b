import { NEVER, orAborted } from '../../../../base/index.js';
import { eventText } from '../../../../cli/swarmctl/render/events.js';
import { SETUP_TEXTS } from '../../../../cli/swarmd/setup.js';
import type { EngineRequest } from '../../../../platform/docker-client/client.js';
import { SimClock } from '../../../../sim/clock.js';
import { setUp, undo } from './change.js';
import type { Host, SetupEvent } from './host.js';
import { wantedUnits, type NodeSettings } from './plan.js';
import { survey } from './survey.js';
import { API_SOCKET, ENGINE_SOCKET, UNIT_FILES } from './units.js';

export const SETTINGS: NodeSettings = {
  program: '/opt/bin/swarmd',
  executor: 'docker',
  flags: [],
  access: { user: '', group: 'docker', mode: '0660' },
};

const REQUIRED_BY: Readonly<Record<string, string>> = {
  'docker.socket': 'docker.service',
  'docker.service': 'app.service',
  'swarmd.socket': 'swarmd.service',
};

/** A socket and the unit that listens there. Without a unit, it is a directory. */
interface SocketFile {
  readonly unit?: string;
}

/**
 * A machine with Docker and a unit `app` that needs it. The container `proxy` restarts always and mounts the socket;
 * `plain` does neither.
 */
export class FakeHost implements Host {
  readonly hasSystemd = true;
  readonly isRoot = true;
  readonly clock = new SimClock();
  readonly files = new Map<string, string>();
  readonly sockets = new Map<string, SocketFile>();
  readonly said: string[] = [];
  hasLiveRestore = false;
  silentSocket = '';
  /** Called before each change. It may throw. */
  beforeChange: (change: string) => void = () => undefined;
  readonly #active = new Set<string>();
  readonly #enabled = new Set(['docker.socket', 'docker.service', 'app.service']);
  readonly #containers = new Map<string, SocketFile | undefined>();
  #loaded = new Map<string, string>();
  #runningUnit: string | undefined;

  constructor() {
    this.reboot();
    this.#startContainer('plain');
  }

  /** Sets up, or with `undo` undoes. Resolves with the error's message, or with nothing. */
  async change(wanted: Partial<NodeSettings> | 'undo' = {}, signal = NEVER): Promise<string> {
    this.said.length = 0;
    const to = wanted === 'undo' ? {} : wantedUnits({ ...SETTINGS, ...wanted });
    let isDone = false;
    const outcome = survey(to.socket !== undefined, this)
      .then((from) => (wanted === 'undo' ? undo : setUp)({ from, to, program: SETTINGS.program }, this, signal))
      .then(() => '', String)
      .finally(() => (isDone = true));
    await this.clock.runUntil(() => isDone, 1_000_000);
    return outcome;
  }

  /** What a user can see. */
  state(): Readonly<Record<string, unknown>> {
    return {
      files: Object.fromEntries(this.files),
      active: new Set(this.#active),
      enabled: new Set(this.#enabled),
      containers: new Set(this.#containers.keys()),
      runningUnit: this.#active.has('swarmd.service') ? this.#runningUnit : undefined,
      api: this.#listener(API_SOCKET),
      isProxyServed: this.#isProxyServed(),
    };
  }

  reboot(): void {
    for (const lost of [this.#active, this.sockets, this.#containers]) lost.clear();
    this.#loaded = new Map(this.files);
    for (const kind of ['socket', 'service'])
      for (const unit of this.#enabled) if (unit.endsWith(kind)) this.#start(unit);
  }

  read(path: string): string | undefined {
    if (path !== '/proc/7/mountinfo') return this.files.get(path);
    return `9 8 0:5 /docker.sock${this.#isProxyServed() ? '' : '//deleted'} /docker.sock rw - tmpfs tmpfs rw`;
  }

  kindOf(path: string): ReturnType<Host['kindOf']> {
    if (!this.sockets.has(path)) return undefined;
    return this.sockets.get(path)?.unit === undefined ? 'other' : 'socket';
  }

  write(path: string, text: string): void {
    this.beforeChange(`write ${path}`);
    this.files.set(path, text);
  }

  remove(path: string): void {
    this.beforeChange(`remove ${path}`);
    this.files.delete(path);
  }

  report(event: SetupEvent): void {
    this.said.push(eventText(SETUP_TEXTS, event));
  }

  async run(command: readonly string[]): Promise<string> {
    const [program, verb, ...args] = command;
    if (program === 'journalctl') return 'the port is in use\n';
    if (verb === 'show') return this.#show(args.at(-1) ?? '');
    this.beforeChange(command.join(' '));
    if (verb === 'daemon-reload') this.#loaded = new Map(this.files);
    for (const name of args.filter((word) => !word.startsWith('-'))) {
      if (program === 'rm') this.sockets.delete(name);
      if (verb === 'enable') this.#enabled.add(name);
      if (verb === 'disable') this.#enabled.delete(name);
      if (verb === 'stop' || verb === 'restart') this.#stop(name);
      if (verb === 'start' || verb === 'restart' || args.includes('--now')) this.#start(name);
    }
    return '';
  }

  async ask<T>(socket: string, { method, path }: EngineRequest, signal: AbortSignal): Promise<T> {
    const listener = this.#listener(socket);
    if (listener === undefined) throw new Error('connection refused');
    this.#start(REQUIRED_BY[listener] ?? '');
    if (socket === this.silentSocket || (listener === 'swarmd.socket' && this.#crashes())) {
      await orAborted(new Promise(() => undefined), signal);
    }
    if (method === 'POST') this.#startContainer(path.split('/')[2] ?? '');
    if (path !== '/containers/json') return { State: { Pid: 7 } } as T;
    return [...this.#containers.keys()].map((Id) => {
      const Mounts = Id === 'proxy' ? [{ Source: '/var/run/docker.sock' }] : null;
      return { Id, Names: [`/other/${Id}`, `/${Id}`], State: 'running', Labels: null, Mounts };
    }) as T;
  }

  #show(unit: string): string {
    const state = this.#active.has(unit) ? 'active' : 'inactive';
    return `ActiveState=${state}\nRequiredBy=${REQUIRED_BY[unit] ?? ''}\nMainPID=${this.#crashes() ? 0 : 5}\n`;
  }

  #crashes(): boolean {
    return this.#runningUnit?.includes('--crash') === true;
  }

  #listener(path: string): string | undefined {
    const unit = this.sockets.get(path)?.unit ?? '';
    return this.#active.has(unit) ? unit : undefined;
  }

  #isProxyServed(): boolean {
    return this.#listener(API_SOCKET) !== undefined && this.#containers.get('proxy') === this.sockets.get(API_SOCKET);
  }

  #start(unit: string): void {
    if (this.#active.has(unit)) return;
    if (unit.startsWith('swarmd') && !this.#loaded.has(`/etc/systemd/system/${unit}`)) throw new Error(`no ${unit}`);
    if (unit.endsWith('.socket')) {
      const dropIn = unit === 'docker.socket' ? this.#loaded.get(UNIT_FILES.engineSocket) : undefined;
      if (dropIn?.includes('\nWants=swarmd.socket\n') === true) this.#start('swarmd.socket');
      const path = dropIn === undefined ? API_SOCKET : ENGINE_SOCKET;
      if (this.kindOf(path) === 'other') throw new Error('address in use');
      this.sockets.set(path, { unit });
    }
    if (unit === 'docker.service' && !this.#containers.has('proxy')) this.#startContainer('proxy');
    if (unit === 'swarmd.service') this.#runningUnit = this.#loaded.get(UNIT_FILES.service);
    this.#active.add(unit);
  }

  #stop(unit: string): void {
    if (!this.#active.delete(unit)) return;
    this.#stop(REQUIRED_BY[unit] ?? '');
    if (unit === 'docker.service' && !this.hasLiveRestore) this.#containers.clear();
  }

  #startContainer(name: string): void {
    if (!this.sockets.has(API_SOCKET)) this.sockets.set(API_SOCKET, {});
    this.#containers.set(name, this.sockets.get(API_SOCKET));
  }
}
