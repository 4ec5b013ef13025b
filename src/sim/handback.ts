import { posix } from 'node:path';

import type { Delivery, HandbackOrder, Placeholder } from '../api/index.js';
import { refusal, type Clock } from '../base/index.js';
import { removeUnused } from '../features/data/agent/volume-swap.js';
import { asideName, oldCopyLabels } from '../features/data/model/index.js';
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
  const asides = placeholders.flatMap((placeholder) => createPlaceholder(placeholder, order, deps));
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

/** Returns the old copies of the containers that it replaces. */
function createPlaceholder({ service, volumes }: Placeholder, order: HandbackOrder, deps: HandbackDeps): string[] {
  const { compose } = deps;
  const { project, directory } = order;
  const asides: string[] = [];
  for (const { id, name } of compose.containersOf(project).filter((one) => one.service === service)) {
    const { files = [], log = [] } = compose.containers.get(id) ?? {};
    const kept = [...files.map((path) => posix.join('files', path)), ...log.map((line) => `container.log:${line}`)];
    const labels = oldCopyLabels(`the files and the log of the container ${name}`, order.stack);
    asides.push(...setAside(name, kept, labels, deps));
    compose.remove(id);
  }
  const mounts = Object.entries(volumes).map(([target, source]) => ({ type: 'volume' as const, source, target }));
  compose.create({ project, directory, service, config: { image: 'swarmkit-data:empty' }, mounts });
  return asides;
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
function deliver({ volume, to }: Delivery, { project, stack }: HandbackOrder, deps: HandbackDeps): string[] {
  const { volumes } = deps.compose;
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
  const content = `the files of ${to.value} before the way back to Compose`;
  return setAside(isFolder ? volume : to.value, earlier, oldCopyLabels(content, stack), deps);
}

function setAside(
  name: string,
  files: readonly string[],
  labels: Record<string, string>,
  deps: HandbackDeps,
): string[] {
  if (files.length === 0) return [];
  const { volumes } = deps.compose;
  const nameAt = (atMs: number): string => asideName(name, atMs);
  let atMs = deps.clock.nowMs();
  while (volumes.volumes.has(nameAt(atMs))) atMs += 1_000;
  volumes.ensure(nameAt(atMs), labels).files.push(...files);
  return [nameAt(atMs)];
}
