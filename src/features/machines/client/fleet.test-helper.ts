import {
  ClusterSchema,
  create,
  NetworkSchema,
  NodeSchema,
  NodeStatus_State,
  Operator,
  Paths,
  timestampFromMs,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { TestWorld, type CommandResult } from '../../../cli/swarmctl/world.test-helper.js';
import { bindService } from '../../../rpc/index.js';
import type {
  Build,
  Facts,
  Machine,
  MemberSummary,
  Workstation,
  NodeSummary,
  PackageFile,
  RestoredSwarm,
  RestoreSource,
} from './machine.js';
import { packageKind } from './packages.js';
import { portText, type ProbePlan, type ProbeResult } from './port-probe.js';
import { parseSshTarget, type SshTarget } from './ssh-target.js';

const PROGRAM = '/opt/swarmkit-ts/bin/swarmd';

export const TOKENS = { worker: 'SWMTKN-1-worker', manager: 'SWMTKN-1-manager' };

export function packageNamed(name: string): PackageFile {
  return { name, ...packageKind(name)!, open: () => Promise.reject(new Error('there is no file')) };
}

/** Machines in memory, around the manager of a {@link TestWorld}. A package's build is the folder that it is in. */
export class Fleet {
  readonly world = new TestWorld();
  readonly machines = new Map<string, FakeMachine>();
  readonly contexts = new Map<string, string>();
  /** `HOST WHAT` for all that stays. */
  readonly changes: string[] = [];
  /** `HOST PORT` for ports that let nothing in. */
  readonly closed = new Set<string>();
  /** The probes that nodes are sending. */
  readonly sending = new Map<FakeMachine, ProbePlan>();
  /** The versions of builds; others have version 1. */
  readonly versions = new Map<string, string>();
  /** The connection is lost after this many changes. */
  changesMax = Infinity;
  unlockKey = '';
  hasClosedPath = false;
  /** What a restore finds. */
  backup: RestoredSwarm | Error = refusal('there is no backup');
  readonly #workstation: Workstation;

  constructor() {
    const { world } = this;
    const closedPath = { id: 'p', code: 'path-closed', severity: 'critical', what: 'ESP does not pass' };
    world.extraServices = [
      bindService(Operator, { examine: async () => ({ self: this.#examination() }) }),
      bindService(Paths, { checkPaths: async () => ({ findings: this.hasClosedPath ? [closedPath] : [] }) }),
    ];
    this.#workstation = {
      connect: async (target) => {
        const machine = this.machines.get(target.host);
        if (machine === undefined) throw refusal(`${target.text}: ssh fails`);
        return Object.assign(machine, { target });
      },
      packages: async (folder = 'new') => [packageNamed(`${folder}/swarmkit-ts_1_amd64.deb`)],
      contexts: async () => ['default', ...this.contexts.keys()],
      contextHost: async (name) => this.contexts.get(name),
      createContext: async (name, host) => {
        this.contexts.set(name, host);
        this.changed(`context ${name}`);
      },
    };
  }

  /** Runs a command on virtual time, which begins when its code is loaded. */
  async run(command: string): Promise<CommandResult> {
    const loaded = Promise.withResolvers<void>();
    this.world.openMachines = async () => (loaded.resolve(), this.#workstation);
    let hasEnded = false;
    const running = this.world.run(command).finally(() => (hasEnded = true));
    await Promise.race([loaded.promise, running]);
    await this.world.clock.runUntil(() => hasEnded, 600_000);
    return running;
  }

  /** An empty server with the next address. */
  add(name: string): FakeMachine {
    const machine = new FakeMachine(this, name, `10.0.0.${this.machines.size + 1}`);
    this.machines.set(name, machine);
    return machine;
  }

  changed(what: string): void {
    this.changes.push(what);
    if (this.changes.length === this.changesMax) throw refusal('ssh fails (the connection was lost)');
  }

  members: readonly MemberSummary[] = [];

  /** The first manager that answers leads. */
  nodes(): readonly NodeSummary[] | undefined {
    const nodes = [...this.machines.values()].filter(({ role }) => role !== undefined);
    const managers = nodes.filter(({ role }) => role === 'manager');
    const up = managers.filter(({ isUp }) => isUp);
    if (up.length <= managers.length / 2) return undefined;
    return nodes.map((node) => ({
      id: node.name,
      name: node.name,
      isReady: node.isUp,
      manager: managers.includes(node) ? { isReachable: node.isUp, isLeader: node === up[0] } : undefined,
    }));
  }

  #examination() {
    const nowMs = this.world.clock.nowMs();
    const [now, later] = [timestampFromMs(nowMs), timestampFromMs(nowMs + 1e12)];
    const managerStatus = { nodeId: 'm1', role: 'leader', raftId: 1n, leaderId: 1n, diskFreeBytes: 20n << 30n };
    return { ...managerStatus, now, certificateBegins: now, certificateExpires: later, rootExpires: later };
  }
}

export class FakeMachine implements Machine {
  target: SshTarget;
  mayUseDocker = true;
  hasEsp = true;
  obstacle: string | undefined;
  /** They replace what follows from the fields below. */
  facts: Partial<Facts> = {};
  role: 'manager' | 'worker' | undefined;
  staged: Build | undefined;
  installed: Build | undefined;
  /** The build of the swarmd that runs; `npm` if it is from no package. */
  running: string | undefined;
  /** A build that does not answer on this machine. */
  failsWith = '';
  isLocked = false;
  engineConfig = '';
  token = '';
  flags: readonly string[] = [];
  #hasRestoredState = false;

  constructor(
    private readonly fleet: Fleet,
    readonly name: string,
    readonly address: string,
  ) {
    this.target = parseSshTarget(name);
  }

  get isUp(): boolean {
    return this.running !== this.failsWith && !this.isLocked;
  }

  /** The ports at which a program listens already. */
  busyPorts: readonly string[] = [];

  async gatherFacts(): Promise<Facts> {
    const { name, role, running, installed } = this;
    const state = role === undefined ? 'inactive' : this.isLocked ? 'locked' : 'active';
    const swarmdVersion = running && `${this.fleet.versions.get(running) ?? 1}+abc`;
    const docker = { version: '28.0.0', logDriver: 'json-file', swarmdVersion, state };
    const node = { nodeId: state === 'active' ? name : '', isManager: role === 'manager' && this.isUp };
    return {
      hostname: name,
      processor: 'x86_64',
      nowMs: this.fleet.world.clock.nowMs(),
      hasSystemd: true,
      hasDpkg: true,
      missingPrograms: [],
      addresses: [{ device: 'eth0', address: this.address }],
      docker: running === this.failsWith ? undefined : { ...docker, ...node },
      engineConfig: this.engineConfig,
      engineCommand: 'dockerd -H fd://',
      installed,
      isInDpkg: installed !== undefined,
      unitProgram: running === 'npm' ? '/usr/lib/node_modules/swarmkit-ts/bin/swarmd' : running && PROGRAM,
      hasSocketUnit: running !== undefined,
      runsInstalled: installed !== undefined && running === installed.build,
      savedNodeId: role && running && name,
      isSavedManager: role === 'manager',
      hasStaged: this.staged !== undefined,
      hasNetworkProcess: false,
      ...this.facts,
    };
  }

  sourceAddress = async (): Promise<string | undefined> => this.address;
  canEncrypt = async (): Promise<boolean> => this.hasEsp;
  contextObstacle = async (): Promise<undefined> => undefined;
  setupObstacle = async (): Promise<string | undefined> => this.obstacle;
  nodes = async (): Promise<readonly NodeSummary[] | undefined> => (this.isUp ? this.fleet.nodes() : undefined);
  members = async () => (this.isUp && this.fleet.nodes() !== undefined ? this.fleet.members : undefined);
  unlockKey = async (): Promise<string> => this.fleet.unlockKey;
  upgradeProxy = async () => ({ hasFailed: false, text: '' });
  doctor = async (): Promise<string> => `the report of ${this.name}`;

  async stage({ name }: PackageFile): Promise<Build> {
    const build = name.split('/')[0]!;
    return (this.staged = { version: this.fleet.versions.get(build) ?? '1', build, architecture: 'amd64' });
  }

  async unstage(): Promise<void> {
    if (this.fleet.changes.length !== this.fleet.changesMax) this.staged = undefined;
  }

  async probe(plan: ProbePlan, meanwhile?: () => Promise<void>): Promise<ProbeResult> {
    const { closed, sending, machines } = this.fleet;
    if (sending.has(this)) throw refusal('another command has been changing this machine for 15 minutes');
    sending.set(this, plan);
    await meanwhile?.();
    const open = plan.listen.map(portText).filter((port) => !closed.has(`${this.name} ${port}`));
    const heard = [...sending.values()].flatMap(({ name, send }) =>
      send
        .filter((probe) => probe.host === this.address && open.includes(portText(probe)))
        .map((probe) => (meanwhile === undefined ? `${name} ${portText(probe)}` : portText(probe))),
    );
    const nameOf = (host: string) => [...machines.values()].find(({ address }) => address === host)?.name;
    const reached = plan.send
      .filter((probe) => probe.protocol === 'tcp' && !closed.has(`${nameOf(probe.host)} ${portText(probe)}`))
      .map((probe) => `${probe.host} ${portText(probe)}`);
    return { busy: this.busyPorts, heard, reached };
  }

  async install(): Promise<void> {
    this.installed = this.staged;
    this.#changed('install');
  }

  async writeEngineConfig(text: string): Promise<void> {
    this.engineConfig = text;
    this.#changed('config');
  }

  async restore(_source: RestoreSource, _address: string, program: 'staged' | 'installed'): Promise<RestoredSwarm> {
    const { backup } = this.fleet;
    if (backup instanceof Error) throw backup;
    if (program === 'staged' || this.#hasRestoredState) return { ...backup, isKept: this.#hasRestoredState };
    this.#hasRestoredState = true;
    this.#changed('restore');
    return backup;
  }

  async setUp(keepsFlags: boolean, flags: readonly string[] = []): Promise<readonly string[]> {
    if (!keepsFlags) this.flags = flags;
    if (this.#hasRestoredState && this.role === undefined) await this.#begin();
    this.running = this.installed?.build;
    this.isLocked = this.role === 'manager' && this.fleet.unlockKey !== '';
    this.#changed(keepsFlags ? 'restart' : 'setup');
    return [];
  }

  async init(_address: string, encrypt?: false): Promise<void> {
    await this.#begin(encrypt === false);
    this.#changed('init');
  }

  async #begin(acceptsClearText = false): Promise<void> {
    const { world } = this.fleet;
    const spec = { annotations: { name: 'default' } };
    await world.put(
      'cluster',
      create(ClusterSchema, { id: 'cluster', spec, acceptsClearText, rootCa: { joinTokens: TOKENS } }),
    );
    const ingress = { annotations: { name: 'ingress' }, ingress: true, driverConfig: { name: 'overlay' } };
    await world.put('network', create(NetworkSchema, { id: 'ingress', spec: ingress }));
    await this.#enterSwarm('manager');
  }

  async join(_address: string, _managers: readonly string[], token: string): Promise<void> {
    this.token = token;
    await this.#enterSwarm(token === TOKENS.manager ? 'manager' : 'worker');
    this.#changed('join');
  }

  async unlock(key: string): Promise<void> {
    this.isLocked = key !== this.fleet.unlockKey;
    this.#changed('unlock');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.fleet.sending.clear();
  }

  async #enterSwarm(role: 'manager' | 'worker'): Promise<void> {
    const { name, address, fleet } = this;
    this.role = role;
    const raftId = BigInt(fleet.world.members.length + 1);
    const addr = `${address}:2377`;
    if (role === 'manager') {
      fleet.world.members = [
        ...fleet.world.members,
        { raftId, nodeId: name, addr, leader: raftId === 1n, reachable: true, program: 'ours', matchIndex: 0n },
      ];
    }
    const description = { hostname: name, engine: { plugins: [{ type: 'Network', name: 'overlay' }] } };
    const status = { state: NodeStatus_State.READY, addr: address };
    await fleet.world.put('node', create(NodeSchema, { id: name, spec: {}, description, status }));
  }

  #changed(what: string): void {
    this.fleet.changed(`${this.name} ${what}`);
  }
}
