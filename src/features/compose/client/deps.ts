import type { Random } from '../../../base/index.js';
import type { Connection, Report } from '../../connection.js';
import type { OrderDeps } from '../../deployments/client/submit.js';
import type { ImageSource } from '../../images/client/image-source.js';
import type { PushEvent } from '../../images/client/push.js';
import type { CredentialHelpers } from '../../logins/model/index.js';
import type { ManagerAddress } from '../../manager-address.js';
import type { Note } from '../model/remarks.js';
import type { DockerCommand, Environment } from './docker-command.js';

/** The programs of the user's machine. `platform/deploy-tools.ts` has the real ones. */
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
    /** Both throw if there are more than `bytesMax`. */
    readFile(path: string, bytesMax: number): Promise<Uint8Array>;
    readInput(bytesMax: number): Promise<Uint8Array>;
  };
  /** Reports `build-output` instead of passing Compose's output on to standard error. */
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
  /** Only an admin may use the manager's engine. Others build on their own machine. */
  readonly isAdmin: boolean;
}

/** Progress and results, which the caller prints. */
export type ComposeEvent =
  | { readonly kind: 'translated'; readonly notes: readonly Note[] }
  | { readonly kind: 'refused' | 'compose-running' | 'send-failed'; readonly reason: string }
  | { readonly kind: 'inactive-service'; readonly service: string; readonly directory: string }
  | { readonly kind: 'data-origins'; readonly origins: readonly string[] }
  /** `project`: its name and place, in words. */
  | { readonly kind: 'takeover-planned'; readonly project: string; readonly differences: readonly string[] }
  /** The first line is a heading. */
  | { readonly kind: 'left-behind'; readonly lines: readonly string[] }
  | { readonly kind: 'takeover-ready'; readonly project: string }
  | { readonly kind: 'not-built'; readonly services: readonly string[] }
  /** These keep their image in place of the one that was just built from the same inputs. */
  | { readonly kind: 'build-unchanged'; readonly services: readonly string[] }
  /** Without `manager`, it builds on the user's machine. */
  | { readonly kind: 'building'; readonly manager: string | undefined; readonly context: string | undefined }
  | { readonly kind: 'pulling' | 'pulled' | 'sending' | 'partly-sent'; readonly image: string }
  /** About the image of the last `sending`. */
  | { readonly kind: 'send-progress'; readonly progress: PushEvent }
  | {
      readonly kind: 'build-output';
      readonly services: readonly string[];
      readonly state: 'running' | 'done' | 'failed';
      readonly output: string;
    }
  | { readonly kind: 'push-failed'; readonly images: readonly string[] }
  /** The warnings that are new since the images were pushed. */
  | { readonly kind: 'replanned'; readonly messages: readonly string[] }
  /** The result of the option `print`. */
  | { readonly kind: 'stack-file'; readonly text: string; readonly messages: readonly string[] };

/** The project cannot be deployed. It is thrown after the event `refused`, which has the same text. */
export class ProjectRefused extends Error {}
