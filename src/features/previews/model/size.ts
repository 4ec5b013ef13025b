// How large previews may grow. Only growth is refused, so one that is too large already can be updated and scaled down.
import { nameOf, networkName, type Network, type Service, type ServiceSpec } from '../../../api/index.js';
import { parseSubnet, refusal } from '../../../base/index.js';
import { previewAddressesMax, previewWords } from '../../../specs/preview-tasks.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { hasHostLabel, storedSettings } from '../../proxy/model/index.js';
import { isPreview, prefixOf } from './records.js';

/** The most tasks of one preview. Each container costs its node processes and memory that its limits do not cover. */
const TASKS_MAX = 100;

/** The prefix length of the smallest network that the proxy can be given. */
const PREFIX_LENGTH_MAX = 24;

interface Change {
  readonly before: Service | undefined;
  readonly after: Service;
  /** The spec that another service gets in the same deployment or rollback. */
  readonly successorOf?: ((service: Service) => ServiceSpec | undefined) | undefined;
}

export function checkPreviewSize(tx: ReadTransaction, { before, after, successorOf }: Change): void {
  const stack = prefixOf(nameOf(after));
  if (stack === undefined || !isPreview(tx, stack)) return;
  const others = servicesOfPreviews(tx).filter(({ id }) => id !== after.id);
  const specs = [after.spec, ...others.map((service) => successorOf?.(service) ?? service.spec)];
  const nodes = tx.find('node', by.all()).length;
  if (tasksOf(after.spec, nodes) > tasksOf(before?.spec, nodes)) checkTasks(stack, specs, nodes);
  if (addressesOf(after.spec, nodes) > addressesOf(before?.spec, nodes)) checkAddresses(tx, specs, nodes);
}

/** The previews that have a service in the proxy's network. */
export function routedPreviews(tx: ReadTransaction): readonly string[] {
  return routedAmong(servicesOfPreviews(tx).map(({ spec }) => spec));
}

function checkTasks(stack: string, specs: readonly (ServiceSpec | undefined)[], nodes: number): void {
  const own = specs.filter((spec) => prefixOf(nameOf({ spec })) === stack);
  const tasks = own.reduce((sum, spec) => sum + tasksOf(spec, nodes), 0);
  if (tasks <= TASKS_MAX) return;
  throw refusal(`a preview can have ${TASKS_MAX} tasks, and ${stack} would have ${tasks}: use fewer replicas`);
}

function checkAddresses(tx: ReadTransaction, specs: readonly (ServiceSpec | undefined)[], nodes: number): void {
  const network = tx.get('network', storedSettings(tx)?.networkId ?? '');
  if (network === undefined) return;
  const allowed = previewAddressesMax(subnetSizeOf(network));
  const needed = specs.reduce((sum, spec) => sum + addressesOf(spec, nodes), 0);
  if (needed <= allowed) return;
  throw refusal(
    `previews together can have ${allowed} addresses in network ${networkName(network)}, ` +
      `and ${previewWords(routedAmong(specs))} would need ${needed}: use fewer replicas, or remove a preview`,
  );
}

function servicesOfPreviews(tx: ReadTransaction): readonly Service[] {
  return tx.find('service', by.all()).filter((service) => isPreview(tx, prefixOf(nameOf(service))));
}

function routedAmong(specs: readonly (ServiceSpec | undefined)[]): readonly string[] {
  const routed = specs.filter((spec) => hasHostLabel(spec));
  return [...new Set(routed.flatMap((spec) => prefixOf(nameOf({ spec })) ?? []))].sort();
}

/** How many tasks of the service may run at a time, outside of updates. */
function tasksOf(spec: ServiceSpec | undefined, nodes: number): number {
  if (spec === undefined) return 0;
  const { mode } = spec;
  if (mode.case === 'replicated') return Number(mode.value.replicas);
  if (mode.case !== 'replicatedJob') return nodes;
  const { maxConcurrent, totalCompletions } = mode.value;
  return Number(maxConcurrent > 0n && maxConcurrent < totalCompletions ? maxConcurrent : totalCompletions);
}

/** In the proxy's network: one for each task, and a virtual address. */
function addressesOf(spec: ServiceSpec | undefined, nodes: number): number {
  return hasHostLabel(spec) ? tasksOf(spec, nodes) + 1 : 0;
}

function subnetSizeOf({ ipam, spec }: Network): number {
  const subnet = (ipam ?? spec?.ipam)?.configs[0]?.subnet ?? '';
  return 2 ** (32 - (parseSubnet(subnet)?.prefixLength ?? PREFIX_LENGTH_MAX));
}
