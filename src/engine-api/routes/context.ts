import type { JoinedNetwork, LocalVolumes, PreparedAttachment } from '../../agent/index.js';
import type { Control } from '../../api/index.js';
import type { Clock, Logger, Random } from '../../base/index.js';
import type { ControlClient } from '../../features/users/manager/index.js';
import type { CallOptions, RpcClient } from '../../rpc/index.js';
import { REQUEST_TIMEOUT_MS, type LocalSwarm, type ManagerAccess } from '../cluster/index.js';
import type { RootIssuer } from '../convert/index.js';
import type { HttpHandler, HttpRequest } from '../http/index.js';
import type { MachineEngine } from './machine-engine.js';
import type { SystemInfo } from './system-info.js';

export interface RouteContext {
  readonly node: LocalSwarm;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Facts about this machine and product for `/info` and `/version`. */
  readonly systemInfo: () => Promise<SystemInfo>;
  /** Subject and key of a root certificate (PEM), for the TLS info. */
  readonly rootIssuer: (rootPem: Uint8Array) => RootIssuer;
  /**
   * The engine that holds the containers, images, local networks and local volumes of this machine. Without it, their
   * routes refuse.
   */
  readonly machine?: MachineEngine;
  /** Prunes that spare what the swarm needs. Without them, the requests go straight to the engine. */
  readonly prunes?: Readonly<Record<'containers' | 'images' | 'volumes', HttpHandler>> | undefined;
  /** Shows which files of this machine the swarm needs. Without it, starts and removals go straight to the engine. */
  readonly volumes?: Pick<LocalVolumes, 'containers' | 'stamps' | 'list'> | undefined;
  /** Resolves when a network attachment of this node is ready; with undefined if this node runs no containers. */
  readonly takeAttachment: (taskId: string, signal: AbortSignal) => Promise<PreparedAttachment | undefined>;
  /** Swarm networks that this node takes part in. */
  readonly joinedNetworks: () => readonly JoinedNetwork[];
  /** Serves the manager's gRPC services on a connection, and returns its output. Undefined if no manager runs. */
  readonly serveControl?: (
    input: AsyncIterable<Uint8Array>,
    client: ControlClient,
  ) => AsyncIterable<Uint8Array> | undefined;
}

/** The manager, and the signal and deadline for calls on behalf of a request. */
export function managerCall(
  context: RouteContext,
  request: HttpRequest,
): { readonly manager: ManagerAccess; readonly control: RpcClient<typeof Control>; readonly options: CallOptions } {
  const manager = context.node.manager();
  return {
    manager,
    control: manager.control,
    options: { signal: request.signal, timeoutMs: REQUEST_TIMEOUT_MS },
  };
}
