// What `swarmkit-ts/client` promises, with objects/calls.ts. Later releases may add fields, and members of unions.
// Texts may change.
import type { Leading, ObjectCalls, SignalOptions } from './objects/calls.js';

/** Without `socket` and `context`, the client uses /var/run/swarmd.sock. */
export interface ConnectOptions {
  /** The path of a manager's control socket. */
  readonly socket?: string | undefined;
  /** The docker context that points to a manager. */
  readonly context?: string | undefined;
  /** Stops all waiting. The swarm continues with a deployment that it has accepted. */
  readonly signal?: AbortSignal | undefined;
  /** Takes the notes and warnings for people that swarmctl would print. */
  readonly onNote?: ((text: string) => void) | undefined;
}

/** A connection to a swarm: SwarmKit's objects, and whole stacks. */
export interface Client extends ObjectCalls, Leading, Disposable, AsyncDisposable {
  /** What a deployment would do. It builds and changes nothing. */
  plan(source: StackSource, options?: SignalOptions): Promise<Plan>;
  /** Builds, deploys, and waits until the deployment has succeeded. */
  deploy(source: StackSource, options?: DeployOptions): Promise<Deployment>;
  /** Waits until the last deployment of the stack has succeeded. */
  follow(stack: string, options?: FollowOptions): Promise<Deployment>;
  /** Deploys an earlier revision, and waits until that has succeeded. */
  rollBack(stack: string, options?: RollbackOptions): Promise<Deployment>;
  /** What is wrong with the swarm, most severe first. */
  findings(options?: SignalOptions): Promise<readonly Finding[]>;
  /**
   * Makes all calls and watches fail, and ends the connection. It releases each lease as soon as its function has ended,
   * and waits up to 5 s for that. It never rejects.
   */
  close(): Promise<void>;
}

/** The files of a stack. */
export type StackSource = ComposeProject | StackFiles;

/** As for `swarmctl stack deploy`. */
export interface ComposeProject {
  readonly stack: string;
  /** By default, Compose looks for them from the working directory. */
  readonly composeFiles?: readonly string[];
  readonly profiles?: readonly string[];
  /** Files of variables, in place of `.env`. */
  readonly envFiles?: readonly string[];
  /** Removes the services that the files lack. */
  readonly prune?: boolean;
  /** Pushes each build whose `image` names a registry, instead of copying it to the nodes. */
  readonly push?: boolean;
  /** Deploys a preview, which expires after this time. */
  readonly previewMs?: number;
}

/** As for `docker stack deploy`. */
export interface StackFiles {
  readonly stack: string;
  readonly stackFiles: readonly string[];
  /** Removes the services that the files lack. */
  readonly prune?: boolean;
}

/** How to wait for a deployment. */
export interface FollowOptions extends SignalOptions {
  /** Is called whenever the deployment has moved on. */
  readonly onProgress?: (deployment: Deployment) => void;
  /** How long to wait for the swarm. By default, there is no limit. */
  readonly timeoutMs?: number;
}

/** What `deploy` and `rollBack` both take. */
export interface ChangeOptions extends FollowOptions {
  /** Decides about the plan. If the stack changes before the swarm accepts it, it gets the new plan too. */
  readonly confirm?: (plan: Plan) => boolean | Promise<boolean>;
  /** The losses to accept, each as the `NAME@ID` that a refusal has named. */
  readonly lose?: readonly string[];
  /** Returns as soon as the swarm has accepted the deployment. */
  readonly detach?: boolean;
}

/** The options of `deploy`. */
export interface DeployOptions extends ChangeOptions {
  /** Replaces a deployment of the stack that still runs, instead of waiting for it. */
  readonly takeOver?: boolean;
}

/** The options of `rollBack`. */
export interface RollbackOptions extends ChangeOptions {
  /** By default, the newest good revision before the current one. */
  readonly revision?: number;
  /** Removes the services that the revision lacks. */
  readonly prune?: boolean;
}

/** What a deployment or a rollback would do. */
export interface Plan {
  readonly steps: readonly PlanStep[];
  /** Such as that a service would change to another volume. */
  readonly warnings: readonly string[];
  /** The whole plan as swarmctl prints it. The values of variables are hidden. */
  readonly text: string;
}

/** What a plan does with one object. */
export interface PlanStep {
  readonly kind: 'service' | 'network' | 'secret' | 'config';
  readonly name: string;
  /** `none`: it is as declared. `keep`: it is not declared, and stays without `prune`. */
  readonly action: 'none' | 'create' | 'update' | 'remove' | 'keep';
}

/** One deployment or rollback of a stack, as it was last seen. */
export interface Deployment {
  readonly stack: string;
  /** `overtaken`: somebody changed its services before it ended. */
  readonly state: 'running' | 'succeeded' | 'failed' | 'overtaken';
  /** The revision that it has made, if the leader has recorded one. */
  readonly revision: number | undefined;
  /** The revision to which a rollback would undo it, if one has run before. */
  readonly previousRevision: number | undefined;
  readonly services: readonly ServiceProgress[];
}

/** How far a deployment has got with one service. */
export interface ServiceProgress {
  readonly name: string;
  readonly state: 'running' | 'succeeded' | 'failed' | 'overtaken';
  /** Such as `1/2 running: 1 starting`, with the reason if it does not get on. */
  readonly text: string;
}

/** Something that is wrong with the swarm, with its cause and remedy. */
export interface Finding {
  /** The same for as long as the problem lasts. */
  readonly id: string;
  readonly severity: 'critical' | 'warning' | 'note';
  /** Such as `service-down`. docs/reference/findings.md lists them. */
  readonly code: string;
  /** The name of the node, service or stack; empty for the whole swarm. */
  readonly subject: string;
  readonly what: string;
  readonly why: string;
  readonly since: Date;
  /** What to do. A command is a program and its arguments, not quoted. Words in capitals are for the user to fill in. */
  readonly remedy: readonly { readonly sentence: string; readonly command?: readonly string[] }[];
}

/**
 * - `unreachable`: no manager or leader has answered. It may be unknown whether a write or a deployment was applied.
 * - `denied`: the user's role does not allow it.
 * - `exists`: the name is taken.
 * - `conflict`: others kept changing the object, or it has another `version`. Nothing was written.
 * - `refused`: an option, a spec, a file, a build or the plan is wrong, or the leader runs stock Docker.
 * - `declined`: `confirm` has returned false.
 * - `timeout`: the time is up. The swarm continues with a deployment that it has accepted.
 * - `failed`, `overtaken`: so the deployment has ended. `overtaken` is also the reason of a lost lease.
 */
export type ErrorCode =
  | 'unreachable'
  | 'denied'
  | 'not-found'
  | 'exists'
  | 'conflict'
  | 'refused'
  | 'declined'
  | 'timeout'
  | 'failed'
  | 'overtaken';

/** How every call fails. Tell errors apart by `code`: messages may change. */
export class ClientError extends Error {
  override readonly name = 'ClientError';

  constructor(
    readonly code: ErrorCode,
    message: string,
    /** As it was last seen, if the swarm has accepted it. */
    readonly deployment?: Deployment,
  ) {
    super(message);
  }
}
