import {
  create,
  DeclaredStackSchema,
  encodedLength,
  fromBinary,
  SecretSchema,
  ServiceSpecSchema,
  StackItemSchema,
  toBinary,
  type Deployment,
  type Secret,
  type Service,
  type StackItem,
} from '../../../api/index.js';
import { cached, Code, newId, SwarmError, type Random } from '../../../base/index.js';
import type { ChangeContext } from '../../../manager/control-api/index.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { finishWriting } from './history/whole-deployments.js';
import { putDeployment } from '../../stacks/model/index.js';
import type { PermitsOf } from './deps.js';
import { itemName, successorsIn } from './items.js';
import { withReleases, type Traffic } from './releases/begin.js';
import { writeItem } from './write-item.js';

// A deployment that is too large for one transaction is first stored in parts, so that any leader can finish it. Each
// part is stored as an internal secret, because its items may contain the data of secrets.

const PART_PREFIX = 'com.swarmkit.deployment.part/';

/**
 * The most items in a part. A transaction may change 200 objects, and an item changes up to three. The remainder is
 * reserved for removed cron jobs, whose runs are removed with them.
 */
const PART_ITEMS_MAX = 40;

/**
 * The size limit of a part. It counts the items and the specs or data that they replace, because the transaction writes
 * those again as the previous spec or version.
 */
const PART_BYTES_MAX = 512 * 2 ** 10;

export interface WriteDeps extends ChangeContext {
  readonly permitsOf: PermitsOf;
  /** What the proxy sees of services. It is built after this feature. */
  readonly traffic?: () => Traffic;
}

/**
 * Writes the items, and returns the deployment's record with an entry for each service among them.
 * @param later the items of the parts that follow. A service in `items` may take a port that a later service gives up.
 */
export function writeItems(
  tx: WriteTransaction,
  deployment: Deployment,
  items: readonly StackItem[],
  deps: WriteDeps,
  later: readonly StackItem[] = [],
): Deployment {
  const { stack, user, services } = deployment;
  const declaredFor = successorsIn([...items, ...later]);
  // A service from an earlier part may still have a port allocated that its new spec has given up. Giving its stored
  // spec as its successor lets a service of this part take that port.
  const written = new Set(services.map(({ serviceId }) => serviceId));
  const successorOf = (one: Service) => declaredFor(one) ?? (written.has(one.id) ? one.spec : undefined);
  const context = { ...deps, successorOf };
  const writer = { stack, context, permits: deps.permitsOf(tx, user, stack) };
  return {
    ...deployment,
    services: [...services, ...items.flatMap((item) => writeItem(tx, item, writer).entry ?? [])],
  };
}

/** Splits the items, in their order, into parts that each fit into one transaction. */
export function splitIntoParts(tx: ReadTransaction, items: readonly StackItem[]): readonly (readonly StackItem[])[] {
  const parts: StackItem[][] = [];
  let bytes = 0;
  for (const item of items) {
    const size = encodedLength(StackItemSchema, item) + replacedBytes(tx, item);
    const last = parts.at(-1);
    const fits = last !== undefined && last.length < PART_ITEMS_MAX && bytes + size <= PART_BYTES_MAX;
    if (fits) last.push(item);
    else parts.push([item]);
    bytes = fits ? bytes + size : size;
  }
  return parts;
}

function replacedBytes(tx: ReadTransaction, item: StackItem): number {
  const table = item.object.case;
  const name = by.name(itemName(item));
  if (table === 'secret' || table === 'config') return tx.find(table, name)[0]?.spec?.data.length ?? 0;
  const [old] = table === 'network' ? [] : tx.find('service', name);
  const specs = [old?.spec, old?.previousSpec].flatMap((spec) => spec ?? []);
  return specs.reduce((sum, spec) => sum + encodedLength(ServiceSpecSchema, spec), 0);
}

/** Stores part number `at` of the request with this id. */
export function storePart(
  tx: WriteTransaction,
  random: Random,
  { id, at, items }: { readonly id: string; readonly at: number; readonly items: readonly StackItem[] },
): void {
  const name = `${PART_PREFIX}${id}/${at}`;
  // An earlier attempt of the same request may have stored this part already, so replace it.
  for (const old of tx.find('secret', by.name(name))) tx.remove('secret', old.id);
  const data = toBinary(DeclaredStackSchema, create(DeclaredStackSchema, { items: [...items] }));
  tx.create(
    'secret',
    create(SecretSchema, { id: newId(random), internal: true, spec: { annotations: { name }, data } }),
  );
}

/** Writes the next part. After the last one, the deployment begins to run. */
export function writeNextPart(tx: WriteTransaction, deployment: Deployment, deps: WriteDeps): void {
  const { order, parts, partsWritten } = deployment;
  if (partsWritten >= parts) return void beginToRun(tx, deployment, deps);
  const [items = [], ...later] = Array.from({ length: parts - partsWritten }, (_, step) =>
    itemsOfPart(tx, order?.id ?? '', partsWritten + step),
  );
  const written = writeItems(tx, deployment, items, deps, later.flat());
  putDeployment(tx, deps.random, { ...written, partsWritten: partsWritten + 1 });
}

const decoded = cached((data: Uint8Array) => fromBinary(DeclaredStackSchema, data).items);

function itemsOfPart(tx: ReadTransaction, id: string, at: number): readonly StackItem[] {
  const [part] = tx.find('secret', by.name(`${PART_PREFIX}${id}/${at}`));
  if (part?.spec === undefined) throw new SwarmError(Code.NOT_FOUND, `its part ${at + 1} is gone`);
  return decoded(part.spec.data);
}

/** The stored parts that can be removed: those whose request's id (`DeploymentOrder.id`) is not in `needed`. */
export function orphanedParts(tx: ReadTransaction, needed: ReadonlySet<string>): readonly Secret[] {
  return tx
    .find('secret', by.namePrefix(PART_PREFIX))
    .filter(({ spec }) => !needed.has(spec?.annotations?.name.split('/')[1] ?? ''));
}

/** Stores a deployment whose items are all written as RUNNING, with its releases. */
export function beginToRun(
  tx: WriteTransaction,
  written: Deployment,
  { random, clock, traffic }: WriteDeps,
): Deployment {
  const finished = finishWriting(tx, written, { random, nowMs: clock.nowMs() });
  const deployment = withReleases(tx, finished, traffic?.());
  if (deployment.services.some(({ release }) => release)) putDeployment(tx, random, deployment);
  return deployment;
}
