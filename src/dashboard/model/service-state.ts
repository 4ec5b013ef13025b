import { fits, labelTexts, nodeTexts, type Filter } from './filter.js';
import type { NodeRow, ServiceRow } from './rows.js';
import type { Swarm } from './swarm.js';
import { hasEnded, isLive, kindOf, stateName, type TaskKind } from './task-kind.js';

/** Without the runs of cron jobs, which the page of their job lists. */
export function listedServices({ services }: Swarm): readonly ServiceRow[] {
  const all = [...services.values()];
  const jobs = new Set(all.filter(({ isCron }) => isCron === true).map(({ name }) => name));
  return all.filter(({ run }) => run === undefined || !jobs.has(run.of));
}

/** Newest first; none for a service that is not a cron job. */
export function runsOf({ services }: Swarm, { name, isCron }: ServiceRow): readonly ServiceRow[] {
  if (isCron !== true) return [];
  const runs = [...services.values()].filter(({ run }) => run?.of === name);
  return runs.sort((a, b) => (b.run?.startedMs ?? 0) - (a.run?.startedMs ?? 0));
}

/** How a service is doing. A cron job does as its last run. */
export function serviceKind(swarm: Swarm, given: ServiceRow): TaskKind {
  const service = runsOf(swarm, given)[0] ?? given;
  const { running, done, wanted, slots } = swarm.summary(service);
  if (wanted === 0 || given.isStopped === true) return 'stopped';
  const isJob = service.mode.endsWith('job');
  if (isJob && done >= wanted) return 'done';
  if (running + done >= wanted || (isJob && running > 0)) return 'running';
  const kinds = new Set(slots.map(({ present }) => kindOf(present)));
  if (slots.length === 0 || kinds.has('starting')) return 'starting';
  return (['waiting', 'failed'] as const).find((kind) => kinds.has(kind)) ?? 'stopped';
}

/** @param hasProblem a service that keeps crashing also counts as failed in the moments when it runs */
export function serviceFits(filter: Filter, swarm: Swarm, service: ServiceRow, hasProblem: boolean): boolean {
  if (filter.words.length === 0) return true;
  const { running, done, wanted, slots } = swarm.summary(runsOf(swarm, service)[0] ?? service);
  const isShort = running + done < wanted;
  const tasks = slots.flatMap(({ present, earlier }) => [present, ...earlier]);
  const hasFailed = (hasProblem || isShort) && tasks.some((task) => kindOf(task) === 'failed');
  const state = [
    serviceKind(swarm, service),
    hasFailed ? 'failed' : '',
    isShort ? 'short' : '',
    service.update?.state ?? '',
    service.isCron === true ? 'cron' : service.mode,
    ...tasks.filter((task) => isLive(task) && kindOf(task) !== 'running').map((task) => stateName(task.state)),
  ];
  const isOver = !tasks.some(isLive);
  const places = slots.filter(({ present }) => isOver || !hasEnded(present)).map(({ present }) => present.node);
  const nodes = [...new Set(places)].flatMap((id) => swarm.nodes.get(id) ?? []);
  const related = { node: nodes.map(({ name }) => name), label: [service, ...nodes].flatMap(labelTexts) };
  return fits(filter, { service: [service.name, service.image], state }, related);
}

export function nodeFits(filter: Filter, swarm: Swarm, node: NodeRow): boolean {
  if (filter.words.length === 0) return true;
  const tasks = [...swarm.tasksOfNode(node.id).values()];
  const service = tasks.filter(isLive).flatMap((task) => swarm.services.get(task.service)?.name ?? []);
  return fits(filter, nodeTexts(node), { service, state: tasks.map(kindOf) });
}
