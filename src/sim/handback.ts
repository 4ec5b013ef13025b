import type { Delivery, HandbackOrder, Placeholder } from '../api/index.js';
import { refusal, type Clock } from '../base/index.js';
import { removeUnused } from '../features/data/agent/volume-swap.js';
import { asideName } from '../features/data/model/index.js';
import { COMPOSE_LABEL, isUp, type ComposeContainer, type SimCompose } from './compose.js';

interface HandbackDeps {
  readonly compose: SimCompose;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Prepares a simulated host for `docker compose up`, in the steps of the docker executor. */
export async function handBack(order: HandbackOrder, deps: HandbackDeps): Promise<string[]> {
  const { compose, signal } = deps;
  const containers = compose.containersOf(order.project);
  const placeholders = order.placeholders.filter((wanted) => !containers.some((one) => standsFor(one, wanted)));
  const copies = order.deliveries.filter(({ isInPlace }) => !isInPlace);
  const running = containers.find(isUp);
  if (running !== undefined && placeholders.length + copies.length > 0) {
    const remedy = `run docker compose -p ${order.project} down there`;
    throw refusal(`Compose already runs ${running.name}, without the current data: ${remedy}`);
  }
  for (const delivery of copies) await checkUnused(delivery, order, deps);
  if (order.dryRun) return [];
  for (const placeholder of placeholders) createPlaceholder(placeholder, order, compose);
  const asides: string[] = [];
  for (const delivery of order.deliveries) {
    if (!delivery.isInPlace) asides.push(...deliver(delivery, order, deps));
    if (delivery.to.case === 'directory') await removeUnused(delivery.volume, compose.volumes, signal);
  }
  return asides;
}

function standsFor(container: ComposeContainer, { service, volumes }: Placeholder): boolean {
  const isMounted = ([path, volume]: readonly [string, string]): boolean =>
    container.mounts.some(({ source, target }) => source === volume && target === path);
  return container.service === service && Object.entries(volumes).every(isMounted);
}

function createPlaceholder({ service, volumes }: Placeholder, order: HandbackOrder, compose: SimCompose): void {
  const { project, directory } = order;
  for (const container of compose.containersOf(project))
    if (container.service === service) compose.remove(container.id);
  const mounts = Object.entries(volumes).map(([target, source]) => ({ type: 'volume' as const, source, target }));
  compose.create({ project, directory, service, config: { image: 'swarmkit-data:empty' }, mounts });
}

async function checkUnused({ volume, to }: Delivery, order: HandbackOrder, deps: HandbackDeps): Promise<void> {
  for (const name of to.case === 'otherVolume' ? [volume, to.value] : [volume]) {
    const users = await deps.compose.volumes.stamps.usersOf(name, deps.signal);
    const user = users.find(({ isTask, isRunning }) =>
      isTask ? isRunning && !order.dryRun : isRunning || to.case === 'directory',
    );
    if (user !== undefined) throw refusal(`container ${user.name} mounts volume ${name}: remove that container`);
  }
}

/** Returns the volume that has the earlier files of the target, if there were any. */
function deliver({ volume, to }: Delivery, { project }: HandbackOrder, { compose, clock }: HandbackDeps): string[] {
  const { volumes } = compose;
  if (to.case === undefined) throw refusal('its swarmd is too old for this: upgrade it');
  const source = volumes.volumes.get(volume)?.files;
  if (source === undefined) throw refusal(`no such volume: ${volume}`);
  const isFolder = to.case === 'directory';
  const labels = {
    [`${COMPOSE_LABEL}.project`]: project,
    [`${COMPOSE_LABEL}.volume`]: to.value.slice(project.length + 1),
  };
  const target = isFolder ? volumes.filesIn(to.value) : volumes.ensure(to.value, labels).files;
  if (source === target) return [];
  const earlier = target.splice(0, Infinity, ...source);
  if (earlier.length === 0) return [];
  const nameAt = (atMs: number): string => asideName(isFolder ? volume : to.value, atMs);
  let atMs = clock.nowMs();
  while (volumes.volumes.has(nameAt(atMs))) atMs += 1_000;
  volumes.ensure(nameAt(atMs)).files.push(...earlier);
  return [nameAt(atMs)];
}
