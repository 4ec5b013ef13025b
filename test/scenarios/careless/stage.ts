import type { DataLoss, Finding } from '../../../src/api/index.js';
import type { Project } from './project.js';

export interface Outcome {
  readonly code: number;
  /** Standard output and standard error. */
  readonly text: string;
}

/** A command in the background. */
export interface Running {
  /** What it has printed so far. */
  readonly text: string;
  /** Those of which it has warned so far. Only the simulator can tell. */
  readonly losses?: readonly DataLoss[];
  readonly isOver: boolean;
  /** Presses Ctrl-C, or kills it. The simulator knows only the first. */
  interrupt(isKilled: boolean): Promise<void>;
  end(): Promise<Outcome>;
}

export interface Answer {
  readonly status: number;
  readonly text: string;
}

/** A service as the Engine API shows it. */
export interface ShownService {
  readonly Spec: {
    readonly Name: string;
    readonly Mode: { readonly Global?: object };
    readonly Labels?: Readonly<Record<string, string>>;
    readonly TaskTemplate: {
      readonly ContainerSpec: { readonly Mounts?: readonly { Source: string; Target: string }[] };
    };
  };
  readonly UpdateStatus?: { readonly State?: string };
}

/** A swarm with a shell, and the power switches of its nodes. */
export interface ShellStage {
  /** The nodes that run tasks. */
  readonly nodes: readonly string[];

  swarmctl(args: readonly string[]): Running;

  pass(ms: number): Promise<void>;
  /** @throws if the condition does not come true in time. */
  until(what: string, holds: () => Promise<boolean> | boolean, periodMs?: number): Promise<void>;

  shutDown(node: string): Promise<void>;
  cutPower(node: string): Promise<void>;
  boot(node: string): Promise<void>;
}

/** Where the careless user acts: in the simulator, or on real engines. It also has the judges that need its files. */
export interface Stage extends ShellStage {
  /** The volumes that production's server has written to, in order. A server without a volume has the empty name. */
  readonly written: readonly string[];

  /** Returns the path of the Compose file. */
  save(file: object): Promise<string>;
  docker(args: readonly string[], input?: string): Promise<Outcome>;
  /** Calls the Engine API of the manager, or of a node. */
  request(method: string, path: string, body?: object, node?: string): Promise<Answer>;
  findings(): Promise<readonly Finding[]>;

  /** The node that has the newest files of a volume. */
  homeOf(volume: string): string;
  /** Waits until no container runs on the volume, and removes it at the engine's own socket. */
  wipe(node: string, volume: string, isMadeAnew: boolean): Promise<void>;
  /** The user has deleted a volume of the second copy. For a stage whose judge keeps track of those. */
  deleted?(volume: string): void;

  /** Starts to watch the server. The result throws if it has been replaced since, or has lost a request. */
  watchServer(): Promise<() => Promise<void>>;
  /** Whether all of the project runs, nothing else does, and no move is in progress. */
  isAtRest(project: Project): Promise<boolean>;
  /** @throws if data are lost, two servers had the same files, or the second copy had those of production. */
  checkRows(project: Project): Promise<void>;
}
