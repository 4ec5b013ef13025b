import type {
  CAConfig,
  Cluster,
  Config,
  ConfigSpec,
  Control,
  Node,
  RootCA,
  Secret,
  SecretDrivers,
  SecretSpec,
  Service,
  ServiceSpec,
  SubnetUsage,
  TaskSpec,
  Version,
} from '../../api/index.js';
import { Code, SwarmError, orAborted, type Clock, type Logger, type Random } from '../../base/index.js';
import type { RaftGroup } from '../../consensus/group/index.js';
import { underTerms } from '../../features/coordination/model/under-terms.js';
import { termsIn } from '../../features/coordination/model/write-terms.js';
import type { CallContext, ServiceHandlers } from '../../rpc/index.js';
import type { Objects, ReadTransaction, Store, TableName, WriteTransaction } from '../../store/index.js';
import { notFound } from './errors.js';
import { bytesWithTasks, checkStateGrowth, stateBytes } from './state-size.js';

/** Creates key material; the CA implements it. */
export interface ClusterSecurity {
  /** A new join token for the cluster's current root. */
  newJoinToken(cluster: Cluster): string;
  /** A new key that unlocks managers, as raw bytes. */
  newUnlockKey(): Uint8Array;
  /** The root CA that these settings request, given the current one. Stores nothing. InvalidArgument if impossible. */
  desiredRootCa(config: CAConfig | undefined, rootCa: RootCA, signal: AbortSignal): Promise<RootCA>;
}

export type GroupView = Pick<RaftGroup, 'status' | 'canRemoveMember'>;

/** What the handlers of the Control service work with. */
export interface ControlContext {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly security: ClusterSecurity;
  /** Absent without a Raft group; managers can then be neither demoted nor removed. */
  readonly raft?: GroupView;
  /** Returns what is wrong with the templates of a task, or undefined. Absent: templates are not checked. */
  readonly checkTemplate?: (spec: TaskSpec) => string | undefined;
  /** The limit of this manager's heap. Absent: only the memory of the machines limits the tasks. */
  readonly heapBytes?: number | undefined;
  /** Describes what a change of a service would do. Absent: the label that asks for a plan is an ordinary label. */
  readonly plan?: (change: ServiceChange, signal: AbortSignal) => Promise<string>;
  /** Records which nodes have the volumes that a service is about to get. Absent: no node is asked for them. */
  readonly recordExistingVolumes?: (change: ServiceReview, signal: AbortSignal) => Promise<void>;
  /** Absent: no change is refused for what it loses. */
  readonly gate?: LossGate;
  /** Usage of each subnet of a network; undefined when it is unknown. */
  readonly addressUsage?: (networkId: string) => readonly SubnetUsage[] | undefined;
  /** Absent: the labels of automation are ordinary labels. */
  readonly automation?: Automation;
  /** Absent: there are no secret drivers. */
  readonly secretDrivers?: Pick<SecretDrivers, 'exists'>;
}

/** Refuses the requests that do not name all that they lose. `named` are the ids in the request. */
export interface LossGate {
  /** Asks the scheduler and the nodes, if that is needed, and returns the check to run in the transaction of the change. */
  ofService(
    change: ServiceChange,
    named: readonly string[],
    signal: AbortSignal,
  ): Promise<(tx: ReadTransaction, draft: ServiceDraft) => void>;
  /** For a secret that gets these data, in the transaction of that change. */
  checkSecretData(tx: ReadTransaction, old: Secret, data: Uint8Array, named: readonly string[]): void;
  /** Asks the nodes for their volumes. */
  checkNodeRemoval(node: Node, named: readonly string[], signal: AbortSignal): Promise<void>;
}

/** What a change needs besides its transaction. */
export interface ChangeContext
  extends Pick<ControlContext, 'checkTemplate' | 'heapBytes' | 'clock' | 'random' | 'automation'> {
  /** The spec that the same deployment gives another service. Then the ports that it has now are not in the way. */
  readonly successorOf?: (service: Service) => ServiceSpec | undefined;
}

/** A requested change of a service. */
export interface ServiceChange {
  /** Empty for a new service. */
  readonly serviceId: string;
  readonly spec: ServiceSpec | undefined;
  readonly rollback: boolean;
}

/**
 * What labels such as `com.swarmkit.cron` add to the changes that people make. All of it is part of their transaction,
 * so a wrong label changes nothing.
 */
export interface Automation {
  /** The spec to store for a requested one. @throws SwarmError that names a label. */
  prepared(tx: ReadTransaction, spec: ServiceSpec, old: Service | undefined): ServiceSpec;
  /** The spec that stays if an update only carries a request, such as for a run; undefined for a real change. */
  keptByRequest(requested: ServiceSpec, prepared: ServiceSpec, old: Service): ServiceSpec | undefined;
  /** The spec to store for an earlier one that a rollback restores. Never throws. */
  restored(tx: ReadTransaction, spec: ServiceSpec, old: Service): ServiceSpec;
  /** The spec to remember as the previous one of a service. */
  remembered(tx: ReadTransaction, spec: ServiceSpec, next?: ServiceSpec): ServiceSpec;
  /** The spec to store for a requested one of a secret or config. @throws SwarmError that names a label. */
  preparedPayload<T extends SecretSpec | ConfigSpec>(spec: T, old: Secret | Config | undefined): T;
  /**
   * Stores new data for a secret or config, if its labels allow it. Returns the id of the object with the new data;
   * undefined when the request is an ordinary one.
   */
  storeNewVersion(
    tx: WriteTransaction,
    table: 'secret' | 'config',
    change: {
      readonly old: Secret | Config;
      readonly spec: SecretSpec | ConfigSpec;
      readonly version: Version;
      /** Rejects a spec that no new object may have. */
      readonly validate: () => void;
    },
  ): string | undefined;
  /** Carries out what else the labels of a request ask for. The changed service is already stored. */
  fulfil(tx: WriteTransaction, requested: ServiceSpec | undefined, change: ServiceReview): void;
  /** Removes what belongs to a service that is about to be removed. */
  beforeRemoval(tx: WriteTransaction, service: Service): void;
  /** Whether others may remove what the service uses: it has ended, or is a job of the leader that can be repeated. */
  isHistory(tx: ReadTransaction, service: Service): boolean;
}

/** A service before and after a change. */
export interface ServiceReview {
  /** Undefined for a new service. */
  readonly before: Service | undefined;
  readonly after: Service;
}

/** A change of a service that has not been checked against the rest of the swarm yet. */
export interface ServiceDraft extends ServiceReview {
  /** The spec whose references are checked. For the rollback of one service, SwarmKit checks the one in the request. */
  readonly spec: ServiceSpec;
  /** The spec as the user sent it. Its labels may ask for more, such as a run of a cron job. */
  readonly requested?: ServiceSpec;
  readonly isRollback: boolean;
}

export interface WriteContext extends Pick<ChangeContext, 'automation' | 'successorOf' | 'heapBytes'> {
  /** Without it, a member that leaves its group pauses no update. A stack's rollback gives the others their specs too. */
  readonly clock?: ChangeContext['clock'];
  /** The services of the stack before this transaction, if it changes several. */
  readonly stackBefore?: readonly Service[];
}

/** Handlers for the methods `K` of the Control service. */
export type Handlers<K extends keyof ServiceHandlers<typeof Control>> = Required<
  Pick<ServiceHandlers<typeof Control>, K>
>;

/** Runs a transaction, under the terms that the call names. Stops waiting for its commit when the call is aborted. */
export function commit<T>(control: ControlContext, call: CallContext, change: (tx: WriteTransaction) => T): Promise<T> {
  const terms = termsIn(call.headers);
  const whole = (tx: WriteTransaction): T => {
    const [bytes, servicesBytes] = [stateBytes(tx), tx.sum('service', bytesWithTasks)];
    const result = terms ? underTerms(tx, control.random, terms, change) : change(tx);
    // Services have been checked with their other rules, which spare a rollback.
    if (tx.sum('service', bytesWithTasks) === servicesBytes) checkStateGrowth(tx, bytes, stateBytes(tx));
    return result;
  };
  return orAborted(control.store.update(whole), call.signal);
}

/** The object that a request names. NotFound if there is none. */
export function required<T extends TableName>(tx: ReadTransaction, table: T, id: string): Objects[T] {
  const object = tx.get(table, id);
  if (object === undefined) throw notFound(`${table} ${id} not found`);
  return object;
}

/** An object that this transaction has just written, as stored. */
export function written<T extends TableName>(tx: ReadTransaction, table: T, id: string): Objects[T] {
  const object = tx.get(table, id);
  if (object === undefined) throw new SwarmError(Code.INTERNAL, `${table} ${id} is gone right after it was written`);
  return object;
}
