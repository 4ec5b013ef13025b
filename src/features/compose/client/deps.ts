import type { DataLoss, Notice } from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import type { Connection, Report } from '../../connection.js';
import type { OrderDeps } from '../../deployments/client/submit.js';
import type { ImageSource } from '../../images/client/image-source.js';
import type { PushEvent } from '../../images/client/push.js';
import type { CredentialHelpers } from '../../logins/model/index.js';
import type { ManagerAddress } from '../../manager-address.js';
import type { Note } from '../model/remarks.js';
import type { DockerCommand, Environment } from './docker-command.js';

/** Access to the programs and files of the user's machine. `src/platform/deploy-tools.ts` implements it. */
export interface DeployTools extends OrderDeps {
  readonly files: { readonly random: Random; absolute(path: string): string };
  /** Connects to the Docker Engine at this address. */
  openEngine(address: string): ImageSource;
  openDocker(): Promise<DockerCommand>;
  readonly credentialHelpers?: CredentialHelpers;
}

/** What the caller of this feature supplies: the connection to a manager, the user's machine, and a sink for events. */
export interface ComposeDeps {
  readonly connection: Connection;
  readonly manager: ManagerAddress;
  readonly machine: DeployTools & {
    readonly environment: Environment;
    /**
     * `readFile` reads a file, and `readInput` reads standard input. Both throw if there are more than `bytesMax`
     * bytes.
     */
    readFile(path: string, bytesMax: number): Promise<Uint8Array>;
    readInput(bytesMax: number): Promise<Uint8Array>;
  };
  /** If set, the output of a build is reported in `build-output` events, instead of being written to standard error. */
  readonly hidesBuild?: boolean;
  readonly report: Report<ComposeEvent>;
}

/** {@link ComposeDeps} with the docker command and the engine that `openToolchain` has chosen and checked. */
export interface Toolchain extends ComposeDeps {
  /** The docker command, directed at the engine that builds. */
  readonly docker: DockerCommand;
  /** The Engine API. Requests for `/images` go to the engine that builds, and all others to the manager. */
  readonly engine: ImageSource;
  /** The address of the manager's engine, for messages. */
  readonly address: string;
  /**
   * Whether the user has the role admin. Only admins may use the manager's engine, so others build on their own
   * machine.
   */
  readonly isAdmin: boolean;
}

/** The events with which a deployment reports its progress and results. The caller prints them. */
export type ComposeEvent =
  | { readonly kind: 'translated'; readonly notes: readonly Note[] }
  | { readonly kind: 'refused' | 'compose-running' | 'send-failed'; readonly reason: string }
  | { readonly kind: 'inactive-service'; readonly service: string; readonly directory: string }
  | { readonly kind: 'data-origins'; readonly origins: readonly Notice[] }
  /** A takeover was planned. `project` describes the Compose project, with its name, folder and node. */
  | { readonly kind: 'takeover-planned'; readonly project: string; readonly differences: readonly Notice[] }
  /** What the stack does not get from the containers that it takes over. */
  | { readonly kind: 'left-behind'; readonly notices: readonly Notice[]; readonly losses: readonly DataLoss[] }
  | { readonly kind: 'takeover-ready'; readonly project: string }
  | { readonly kind: 'not-built'; readonly services: readonly string[] }
  /** These services keep their deployed image, because the new build had the same inputs. */
  | { readonly kind: 'build-unchanged'; readonly services: readonly string[] }
  /** Only the build cache can tell whether this service's build has changed. `reason` follows "because". */
  | { readonly kind: 'build-unknown'; readonly service: string; readonly reason: string }
  /** A build starts on the manager with this hostname, or on the user's machine if `manager` is undefined. */
  | { readonly kind: 'building'; readonly manager: string | undefined; readonly context: string | undefined }
  | { readonly kind: 'pulling' | 'pulled' | 'sending' | 'partly-sent'; readonly image: string }
  /** The progress of the image that the last `sending` event has named. */
  | { readonly kind: 'send-progress'; readonly progress: PushEvent }
  | {
      readonly kind: 'build-output';
      readonly services: readonly string[];
      readonly state: 'running' | 'done' | 'failed';
      readonly output: string;
    }
  /** The project was planned again after its images were pushed. `messages` has the warnings that are new. */
  | { readonly kind: 'replanned'; readonly messages: readonly Notice[] }
  /** The stack file that `--print` asks for. */
  | { readonly kind: 'stack-file'; readonly text: string; readonly messages: readonly Notice[] };

/** The error for a project that cannot be deployed. The event `refused` has already reported the same text. */
export class ProjectRefused extends Error {}
