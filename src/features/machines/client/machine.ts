import type { Report } from '../../connection.js';
import type { ProbePlan, ProbeResult } from './port-probe.js';
import type { SshTarget } from './ssh-target.js';

/** A server, accessed as root. Every change is atomic or safe to repeat. `ssh-machine.ts` implements it. */
export interface Machine extends AsyncDisposable {
  readonly target: SshTarget;
  /** Whether the user of the login may use Docker without sudo, as a docker context does. */
  readonly mayUseDocker: boolean;
  /** Inspects the machine. It first waits for the changes of an interrupted command, which keep running without it. */
  gatherFacts(): Promise<Facts>;
  /** The source address of the machine's packets to the destination. Undefined if it has no route. */
  sourceAddress(destination: string): Promise<string | undefined>;
  canEncrypt(): Promise<boolean>;
  /** Unpacks the package in a temporary folder. */
  stage(file: PackageFile): Promise<Build>;
  /** Removes that folder, also after an interrupt. Never throws. */
  unstage(): Promise<void>;
  /**
   * Why the staged `swarmd setup` would refuse this machine. With `hasTools`, also why it cannot run overlay networks.
   */
  setupObstacle(hasTools: boolean): Promise<string | undefined>;
  /** Why a docker context could not log in. */
  contextObstacle(): Promise<string | undefined>;
  /**
   * Sends and receives probes. With `meanwhile`, it sends until that has ended, and detects probes at ports that are in
   * use by counting packets.
   */
  probe(plan: ProbePlan, meanwhile?: () => Promise<void>): Promise<ProbeResult>;
  /** Installs the staged package. Restarts nothing. It waits while another program installs packages. */
  install(file: PackageFile, report: Report<Remark>): Promise<void>;
  writeEngineConfig(text: string): Promise<void>;
  /** Runs `swarmd restore`: that of the staged package only reads the backup, and the installed one writes the state. */
  restore(source: RestoreSource, address: string, program: 'staged' | 'installed'): Promise<RestoredSwarm>;
  /** Starts the installed swarmd, with its current flags or else with these. Returns the remarks of the setup. */
  setUp(keepsFlags: boolean, flags?: readonly string[]): Promise<readonly string[]>;
  init(address: string, encrypt?: false): Promise<void>;
  join(address: string, managers: readonly string[], token: string): Promise<void>;
  /** On a manager: the nodes, as the leader sees them. Undefined if none answers. */
  nodes(): Promise<readonly NodeSummary[] | undefined>;
  /** On a manager: the members of all replicated groups. Undefined if no leader answers. */
  members(): Promise<readonly MemberSummary[] | undefined>;
  /** On a manager: the key that unlocks managers; empty if they need none. */
  unlockKey(): Promise<string>;
  unlock(key: string): Promise<void>;
  /** On a manager: updates the proxy, if the swarm has one. Returns what the command has printed. */
  upgradeProxy(): Promise<{ readonly hasFailed: boolean; readonly text: string }>;
  /** On a manager: the report of `swarmctl cluster doctor`. */
  doctor(): Promise<string>;
}

/** How long an upgrade waits for the proxy's tasks. */
export const PROXY_TIMEOUT = '10m';

/** Files on the user's computer. */
export interface RestoreSource {
  /** A recovery file, or a backup. */
  readonly file: string;
  readonly keyFile?: string | undefined;
  readonly snapshot?: string | undefined;
  /** False accepts clear text at a public address. */
  readonly encrypt?: boolean | undefined;
}

/** What `swarmd restore --json` prints. */
export interface RestoredSwarm {
  /** Whether the machine already had a manager of that swarm. Its state is then kept. */
  readonly isKept: boolean;
  readonly createdMs: number;
  /** The flags with which swarmd listens as the former managers did. */
  readonly flags: readonly string[];
  /** Empty unless the swarm locks its managers. */
  readonly unlockKey: string;
  readonly formerManagerIds: readonly string[];
  /** The built images of services that were loaded, and those that the backup lacks. */
  readonly images: readonly string[];
  readonly missingImages: readonly string[];
}

/** A line to show the user: output of `swarmd setup` on the machine, or the reason for a wait. */
export interface Remark {
  readonly kind: 'remark';
  readonly text: string;
}

export interface PackageFile {
  /** For messages. */
  readonly name: string;
  readonly kind: 'deb' | 'tarball';
  /** Undefined if the name does not tell. */
  readonly architecture: string | undefined;
  /** @throws SwarmError if the file differs from a checksum that lies beside it. */
  open(): Promise<{ readonly path: string; readonly sha256: string }>;
}

/** The content of `build.json` in a package. */
export interface Build {
  readonly version: string;
  readonly build: string;
  readonly architecture: string;
}

/** What `node add` and `node upgrade` find out about a machine before they decide anything. */
export interface Facts {
  readonly hostname: string;
  /** The output of `uname -m`. */
  readonly processor: string;
  readonly nowMs: number;
  readonly hasSystemd: boolean;
  readonly hasDpkg: boolean;
  /** Those that are not installed, among `docker` and the programs that overlay networks need. */
  readonly missingPrograms: readonly string[];
  /** Global addresses, without those of Docker's and the swarm's devices. */
  readonly addresses: readonly { readonly device: string; readonly address: string }[];
  /** Undefined if nothing answers at Docker's socket. */
  readonly docker: DockerFacts | undefined;
  /** The text of `daemon.json`; empty without the file. */
  readonly engineConfig: string;
  /** The command line of the running engine. */
  readonly engineCommand: string;
  /** Absent unless a package is installed completely. */
  readonly installed: Build | undefined;
  readonly isInDpkg: boolean;
  /** The swarmd that systemd starts; undefined if the machine is not set up. */
  readonly unitProgram: string | undefined;
  readonly hasSocketUnit: boolean;
  /** Whether the running swarmd was started from the files that are installed now. */
  readonly runsInstalled: boolean;
  /** The id of the node whose state is on the disk. */
  readonly savedNodeId: string | undefined;
  /** Whether the saved certificate is a manager's. This is known even while the node does not answer. */
  readonly isSavedManager: boolean;
  readonly hasStaged: boolean;
  /** Whether the network process of this machine's swarmd holds the gossip port. It outlives swarmd and its state. */
  readonly hasNetworkProcess: boolean;
}

export interface DockerFacts {
  readonly version: string;
  readonly logDriver: string;
  /** Undefined if the engine itself answers. */
  readonly swarmdVersion: string | undefined;
  /** `LocalNodeState` of the Engine API. */
  readonly state: string;
  readonly nodeId: string;
  readonly isManager: boolean;
}

/** A node in the swarm's list. */
export interface NodeSummary {
  readonly id: string;
  readonly name: string;
  readonly isReady: boolean;
  readonly manager: { readonly isReachable: boolean; readonly isLeader: boolean } | undefined;
}

/** A member of a replicated group. */
export interface MemberSummary {
  /** Equal for the members of one group. */
  readonly group: string;
  readonly name: string;
  /** The id of the node on which it is healthy. Undefined if it is not. */
  readonly nodeId: string | undefined;
}

/** The user's computer. */
export interface Workstation {
  /** @throws SwarmError if ssh fails, or the user cannot become root. */
  connect(target: SshTarget, mayAsk: boolean, signal: AbortSignal): Promise<Machine>;
  /** The packages in a file or folder. Without one, those that belong to this program. */
  packages(path: string | undefined): Promise<readonly PackageFile[]>;
  /** The names of the docker contexts. */
  contexts(signal: AbortSignal): Promise<readonly string[]>;
  /** The host of a docker context; undefined if there is not one of this name. */
  contextHost(name: string, signal: AbortSignal): Promise<string | undefined>;
  createContext(name: string, host: string, signal: AbortSignal): Promise<void>;
}

export function buildText({ version, build }: Build): string {
  return `${version} (build ${build})`;
}
