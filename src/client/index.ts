/** What `swarmkit-ts/client` exports. docs/reference/client.md describes it. */
import { errorText, NEVER } from '../base/index.js';
import { nodeVersionProblem } from '../base/node-version.js';
import { isContextName } from '../features/machines/client/ssh-target.js';
import { DEFAULT_SOCKET } from '../features/manager-address.js';
import { SystemClock } from '../platform/clock.js';
import { dialContext } from '../platform/docker-command/dial-context.js';
import { CryptoRandom } from '../platform/random.js';
import { dialControlSocket } from '../platform/rpc/index.js';
import { socketProblem } from '../platform/storage/user-paths.js';
import { clientOn } from './client-on.js';
import { checkOptions } from './options.js';
import { StackCalls } from './stack-calls.js';
import { ClientError, type Client, type ConnectOptions } from './types.js';

export { ClientError } from './types.js';
export type {
  ChangeOptions,
  Client,
  ComposeProject,
  ConnectOptions,
  Deployment,
  DeployOptions,
  ErrorCode,
  Finding,
  FollowOptions,
  Plan,
  PlanStep,
  RollbackOptions,
  ServiceProgress,
  StackFiles,
  StackSource,
} from './types.js';
export type { Change, Leader, WatchEvent } from './objects/calls.js';
export type {
  ClusterSpec,
  ConfigSpec,
  ContainerSpec,
  NetworkSpec,
  NodeSpec,
  ResourceSpec,
  SecretSpec,
  ServiceSpec,
  TaskSpec,
  VolumeSpec,
} from './objects/specs.js';
export type {
  Cluster,
  Config,
  Extension,
  LogMessage,
  Network,
  Node,
  NodeUsage,
  Resource,
  Secret,
  Service,
  Task,
  TaskState,
  Volume,
} from './objects/types.js';

/** Connects to a manager, and checks that it answers. */
export async function connect(options: ConnectOptions = {}): Promise<Client> {
  checkOptions('connect', options);
  const { context, socket = DEFAULT_SOCKET, onNote = () => undefined } = options;
  const tooOld = nodeVersionProblem('the client');
  if (tooOld !== undefined) throw new ClientError('refused', tooOld);
  if (context !== undefined && options.socket !== undefined) {
    throw new ClientError('refused', 'socket and context both name the manager: give one');
  }
  if (context !== undefined && !isContextName(context)) {
    throw new ClientError('refused', `context: ${JSON.stringify(context)} is not a name that docker context ls lists`);
  }
  const path = socket.replace(/^unix:\/\//, '');
  const problem = context === undefined ? await socketProblem(path) : undefined;
  if (problem?.isDenied === true) {
    throw new ClientError('denied', `${path} is not accessible to this user: run as root, or name a docker context`);
  }
  const remedy = "name swarmd's control socket, or on another machine a docker context";
  if (problem !== undefined) {
    throw new ClientError('unreachable', `no manager listens at ${path} (${problem.cause}): ${remedy}`);
  }
  const clock = new SystemClock();
  const channel =
    context === undefined ? dialControlSocket(path, { clock }) : dialContext(context, process.env, clock, onNote);
  const deps = { ...options, socket: path, clock, signal: options.signal ?? NEVER };
  try {
    await new StackCalls(channel, deps).check();
    return clientOn(channel, { ...deps, random: new CryptoRandom(), loadStackCalls: async () => StackCalls });
  } catch (error) {
    channel.close();
    if (context !== undefined || !(error instanceof ClientError) || error.code === 'refused') throw error;
    throw new ClientError('unreachable', `no manager answers at ${path} (${errorText(error)}): ${remedy}`);
  }
}
