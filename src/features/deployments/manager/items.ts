import {
  create,
  nameOf,
  NAMESPACE_LABEL,
  StackItemSchema,
  stackOf,
  type DeclaredStack,
  type Service,
  type ServiceSpec,
  type StackItem,
} from '../../../api/index.js';
import { invalid } from '../../../base/index.js';
import { runOf } from '../../../specs/job-kinds.js';
import type { ReadTransaction } from '../../../store/index.js';
import { afterNames, namesMeant } from '../../start-order/model/index.js';
import { servicesOfStack } from '../../stacks/model/index.js';

/**
 * Returns the items in the sequence in which they must be written: removals, including those of `--prune`, then
 * networks, secrets and configs, and last the services, which refer to them.
 */
export function itemsToWrite(tx: ReadTransaction, stack: string, declared: DeclaredStack): readonly StackItem[] {
  const { items, prune, spared } = declared;
  checkItems(stack, items);
  const ofKind = (...kinds: readonly string[]): readonly StackItem[] =>
    items
      .filter(({ object }) => kinds.includes(object.case ?? ''))
      .sort((a, b) => (itemName(a) < itemName(b) ? -1 : 1));
  const removals = (prune ? undeclared(tx, stack, items).filter((name) => !spared.includes(name)) : []).map(removalOf);
  return [
    ...ofKind('removal'),
    ...removals,
    ...ofKind('network', 'secret', 'config'),
    ...inStartOrder(ofKind('service')),
  ];
}

/**
 * The names of the stack's services that the items neither declare nor remove. The services that are runs of cron jobs
 * are left out, because the swarm creates them and no file declares them.
 */
export function undeclared(tx: ReadTransaction, stack: string, items: readonly StackItem[]): readonly string[] {
  const named = new Set(items.filter(({ object }) => ['service', 'removal'].includes(object.case ?? '')).map(itemName));
  return servicesOfStack(tx, stack)
    .filter((service) => runOf(service) === undefined && !named.has(nameOf(service)))
    .map(nameOf);
}

/** The item that removes the service with this name. */
export function removalOf(name: string): StackItem {
  return create(StackItemSchema, { object: { case: 'removal', value: name } });
}

export function itemName({ object }: StackItem): string {
  return object.case === 'removal' ? object.value : (object.value?.annotations?.name ?? '');
}

/** Returns a function that finds the new spec of a stored service among the items. */
export function successorsIn(items: readonly StackItem[]): (service: Service) => ServiceSpec | undefined {
  const specs = new Map(
    items.flatMap((item) => (item.object.case === 'service' ? [[itemName(item), item.object.value]] : [])),
  );
  return (service) => specs.get(nameOf(service));
}

function checkItems(stack: string, items: readonly StackItem[]): void {
  if (stack === '') throw invalid('stack: must not be empty');
  const seen = new Set<string>();
  for (const item of items) {
    const { object } = item;
    if (object.case === undefined) throw invalid('declared.items: one has no object');
    const what = `${object.case === 'removal' ? 'service' : object.case} ${itemName(item)}`;
    if (seen.has(what.toLowerCase())) throw invalid(`${what} is declared twice`);
    seen.add(what.toLowerCase());
    if (object.case !== 'removal' && stackOf(object.value) !== stack) {
      throw invalid(`${what}: it needs the label ${NAMESPACE_LABEL}=${stack}`);
    }
  }
}

/**
 * Sorts the services so that each is written after those that it waits for at its start. If a deployment reverses a
 * dependency between two services, the stored specs then never form a cycle, which would be refused.
 */
function inStartOrder(services: readonly StackItem[]): readonly StackItem[] {
  const byName = new Map(services.map((item) => [itemName(item), item]));
  const ordered: StackItem[] = [];
  const add = (name: string): void => {
    const item = byName.get(name);
    if (item?.object.case !== 'service') return;
    byName.delete(name);
    const spec = item.object.value;
    for (const upstream of afterNames(spec).flatMap((given) => namesMeant(spec, given))) add(upstream);
    ordered.push(item);
  };
  for (const item of services) add(itemName(item));
  return ordered;
}
