import {
  Deployment_Origin,
  Deployment_State,
  DeployedService_State,
  TaskState,
  type Deployment,
  type Resource,
  type Service,
  type Task,
} from '../../../src/api/index.js';
import { deploymentIn, REVISION_KIND, servicesIn } from '../../../src/features/stacks/model/index.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';
import { by, type ReadTransaction, type StoreEvent } from '../../../src/store/index.js';
import { containerOf } from '../mistakes/versions.js';
import type { Log } from './checks.js';
import { versionOf, type Wanted } from './containers.js';

/** A deployment as the store has shown it. */
export interface Seen {
  record: Deployment;
  readonly startMs: number;
  /** Infinity until it has a final state. */
  endMs: number;
  /** Whether a task had just lacked a node or its volume when it began. */
  readonly followsStall: boolean;
}

/** The leader looks at an old deployment every 5 s. A new one first has to hear from the nodes. */
const STALL_KNOWN_MS = 30_000;

/** Notes what the leaders store. It only decodes, and decides nothing. */
export class Witness implements StoreWatcher {
  /** By number. */
  readonly deployments = new Map<number, Seen>();
  /** By number: what the services of a revision run. */
  readonly revisions = new Map<number, readonly Wanted[]>();
  /** Releases of which anything was ever stored. */
  readonly releases = new Set<number>();
  readonly removalsMs: number[] = [];
  readonly #data = new Map<string, string>();
  readonly #stuck = new Set<string>();
  #stuckMs = -Infinity;

  constructor(private readonly log: Log) {}

  get newest(): Seen | undefined {
    return this.deployments.get(Math.max(...this.deployments.keys()));
  }

  by(account: string): readonly Seen[] {
    return [...this.deployments.values()].filter(({ record }) => record.order?.account === account);
  }

  begin(tx: ReadTransaction): void {
    for (const { id, spec, internal } of tx.find('secret', by.all())) if (!internal) this.#payload(id, spec?.data);
    for (const service of tx.find('service', by.all())) this.#service(service);
    for (const resource of tx.find('resource', by.all())) this.#resource(resource);
  }

  event(event: StoreEvent): void {
    if (event.kind === 'commit') return;
    if (event.table === 'task') return this.#task(event.object, event.kind === 'remove');
    if (event.kind === 'remove') {
      if (event.table === 'service') this.removalsMs.push(this.log.nowMs);
    } else if (event.table === 'resource') this.#resource(event.object);
    else if (event.table === 'service') this.#service(event.object);
    else if (event.table === 'config' || (event.table === 'secret' && !event.object.internal)) {
      this.#payload(event.object.id, event.object.spec?.data);
    }
  }

  #payload(id: string, data: Uint8Array | undefined): void {
    const text = new TextDecoder().decode(data?.subarray(0, 16)).trim();
    this.#data.set(id, text);
    this.releases.add(Number(text.split(':')[1]));
  }

  #service({ spec, updateStatus }: Service): void {
    const { image } = containerOf(spec?.task);
    this.releases.add(Number(image.split(':')[1]));
    this.log.note(`  ${spec?.annotations?.name} ${image}: ${updateStatus?.message ?? ''}`);
  }

  #task({ id, status, desiredState }: Task, isRemoved: boolean): void {
    const isEarly = (status?.state ?? TaskState.NEW) <= TaskState.READY && desiredState <= TaskState.COMPLETE;
    if (!isRemoved && isEarly && Boolean(status?.err)) this.#stuck.add(id);
    else if (this.#stuck.delete(id)) this.#stuckMs = this.log.nowMs;
  }

  #resource(resource: Resource): void {
    if (resource.kind === REVISION_KIND) return this.#revision(resource);
    const record = deploymentIn(resource);
    if (record === undefined) return;
    const { nowMs } = this.log;
    const followsStall = this.#stuck.size > 0 || nowMs - this.#stuckMs < STALL_KNOWN_MS;
    const known = this.deployments.get(record.number);
    const seen = known ?? { record, startMs: nowMs, endMs: Infinity, followsStall };
    if (known === undefined || textOf(known.record) !== textOf(record)) this.log.note(textOf(record));
    seen.record = record;
    seen.endMs = record.state >= Deployment_State.SUCCEEDED ? Math.min(seen.endMs, nowMs) : Infinity;
    this.deployments.set(record.number, seen);
  }

  #revision(resource: Resource): void {
    const { name = '', labels = {} } = resource.annotations ?? {};
    const wanted = servicesIn({ resource }).flatMap(({ spec }) => {
      if (spec?.mode.case !== 'replicated') return [];
      const version = versionOf(spec.task, (id) => this.#data.get(id) ?? '');
      return { service: spec.annotations?.name ?? '', version, replicas: Number(spec.mode.value.replicas) };
    });
    this.log.note(`  revision ${Object.values(labels).join(' ')}: ${wanted.map(({ version }) => version).join(', ')}`);
    this.revisions.set(Number(name.split('/').at(-1)), wanted);
  }
}

function textOf({
  number,
  origin,
  order,
  state,
  services,
  reason,
  revision,
  wayBack,
  partsWritten,
}: Deployment): string {
  const members = services.map(({ name, state: own }) => `${name} ${DeployedService_State[own]}`).join(', ');
  const numbers = `revision ${revision}, back ${wayBack}, parts ${partsWritten}`;
  return `  deployment ${number} ${Deployment_Origin[origin]} ${order?.account ?? ''} ${Deployment_State[state]} (${numbers}): ${members} ${reason}`;
}
