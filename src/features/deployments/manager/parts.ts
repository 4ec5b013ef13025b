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
import { writeItem } from './write-item.js';

// A deployment that exceeds one transaction is stored in parts first, so that any leader can finish it. They are
// internal secrets, because they hold the data of secrets.

const PART_PREFIX = 'com.swarmkit.deployment.part/';

/** An item makes up to three changes. The rest of a transaction's 200 is for the runs of removed cron jobs. */
const PART_ITEMS_MAX = 40;

/** Of the items and of what they replace, which stays as the previous spec or version. */
const PART_BYTES_MAX = 512 * 2 ** 10;

export interface WriteDeps extends ChangeContext {
  readonly permitsOf: PermitsOf;
}

/**
 * Makes the changes, and adds their services to the record.
 * @param later the items of the parts that follow. Their services may give up a port that one of these takes.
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
  // A service of an earlier part may still hold a port that its new spec has given up.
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
  // An earlier attempt of the same call may have left it.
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
  if (partsWritten >= parts) return void finishWriting(tx, deployment, { ...deps, nowMs: deps.clock.nowMs() });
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

/** The stored parts that belong to none of the requests with these ids. */
export function orphanedParts(tx: ReadTransaction, needed: ReadonlySet<string>): readonly Secret[] {
  return tx
    .find('secret', by.namePrefix(PART_PREFIX))
    .filter(({ spec }) => !needed.has(spec?.annotations?.name.split('/')[1] ?? ''));
}
