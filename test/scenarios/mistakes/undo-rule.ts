import { seconds } from './journal.js';
import type { Knowledge, Standing } from './knowledge.js';
import { isBadData, isSame, isSound, textOf, type Version } from './versions.js';

/** A version has stayed healthy if it has run for 30 s and never crashed. */
const HEALTHY_MS = 30_000;

/** An update fails if a new task crashes within this time. Source: SwarmKit. */
const MONITOR_MS = 5_000;

/** Calm time in which a stack proves itself, or goes back. */
const DECIDE_MS = 55_000;

/** A change of a spec that the user did not send. */
export interface AutomaticChange {
  readonly service: Standing;
  readonly to: Version;
  /** Whether it is the service's own `failure_action`. */
  readonly isOwnRollback: boolean;
}

/**
 * Automation never undoes a change that did not fail, and goes back only to a revision that stayed healthy. A change
 * that passes becomes what is wanted.
 */
export function checkChange(known: Knowledge, { service, to, isOwnRollback }: AutomaticChange): void {
  const { app, declared } = service;
  if (isOwnRollback) checkOwnRollback(known, service, to);
  else if (to.image === declared.image && to.data === known.newestDataOf(app)) {
    known.changed(service, to);
    service.wanted = { ...service.wanted, data: to.data };
  } else checkStackRollback(known, service, to);
}

/** As in SwarmKit, it leads to the previous spec, however healthy that was. */
function checkOwnRollback(known: Knowledge, service: Standing, to: Version): void {
  const { app, declared } = service;
  const hasFailed = known.containers.crashes(app.name, declared).length > 0;
  const isJustified = hasFailed && app.failureAction === 'ROLLBACK';
  known.journal.judge('undo: a service failed', `${app.name} ${textOf(declared)}`, isJustified, 'it was rolled back');
  goBack(known, service, to);
  service.rolledBackMs = known.journal.nowMs;
}

function checkStackRollback(known: Knowledge, service: Standing, to: Version): void {
  const { journal } = known;
  const { app, declared, deployments } = service;
  const failed = known.stack.flatMap((each) => (known.hasFailed(each) ? each.deployments : []));
  const isOnlyData = to.image === declared.image;
  const hasFailed = deployments.some((number) => failed.includes(number));
  journal.judge(
    'undo: a deployment failed',
    `${app.name} ${textOf(declared)}`,
    hasFailed && app.goesBack && !known.isHeld,
    `it was taken back to ${textOf(to)}`,
  );
  if (app.schedule === undefined) {
    const flaw = isOnlyData && !isBadData(to.data) ? '' : flawOf(known, app.name, to);
    journal.judge('undo: the target was healthy', `${app.name} ${textOf(to)}`, flaw === '', flaw);
  }
  goBack(known, service, to);
  known.wentBackMs = journal.nowMs;
}

/** Data that the failed change did not bring are still wanted. */
function goBack(known: Knowledge, service: Standing, to: Version): void {
  const { app, wanted, declared, hasTriedData } = service;
  const isStillWanted = wanted.data === known.newestDataOf(app) && !(hasTriedData && wanted.data === declared.data);
  service.wanted = isStillWanted ? { ...to, data: wanted.data } : to;
  known.declare(service, to);
}

/** A swarm that undoes nothing would keep the rule, too. So a running service must come back from a failed update. */
export function checkGoesBack(known: Knowledge): void {
  const services = known.stack.filter(({ app }) => app.goesBack && !app.schedule && known.calmMs(app) >= DECIDE_MS);
  if (services.every(({ declared }) => isSound(declared))) for (const service of services) service.hasWayBack = true;
  for (const { app, tried, triedMs, declared, hasWayBack, isUsersRollback } of services) {
    const all = known.containers.of(app.name);
    const replaced = all.filter(({ startMs, endMs }) => startMs < triedMs && endMs > triedMs);
    const wasWell = replaced.length === app.replicas && replaced.every(({ version }) => isSound(version));
    const [crash] = known.containers.crashes(app.name, tried);
    const hasFailed =
      crash !== undefined && crash.startMs > triedMs && known.reportedMs(crash.endMs) < triedMs + MONITOR_MS;
    if (!hasWayBack || !wasWell || !hasFailed || isUsersRollback || app.failureAction === 'CONTINUE') continue;
    const subject = `${app.name} ${textOf(tried)}`;
    known.journal.judge('undo: a failed update goes back', subject, !isSame(tried, declared), 'it stays');
  }
}

/** Checks a service of a revision at the moment when the swarm calls that good. */
export function checkGood(known: Knowledge, revision: number, name: string, version: Version): void {
  if (known.services.get(name)?.app.schedule !== undefined) return;
  const flaw = flawOf(known, name, version);
  const otherwise = `${name} ${textOf(version)}: ${flaw}`;
  known.journal.judge('undo: a good revision was healthy', `revision ${revision}`, flaw === '', otherwise);
}

/** Empty if the version has stayed healthy, as far as a leader can know. */
function flawOf(known: Knowledge, name: string, version: Version): string {
  const { nowMs } = known.journal;
  const crash = known.containers.crashes(name, version).find(({ endMs }) => known.reportedMs(endMs) < nowMs);
  if (crash !== undefined) return `it crashed at ${seconds(crash.endMs)}`;
  const lives = known.containers
    .of(name, version)
    .map(({ startMs, endMs }) => Math.min(nowMs, endMs + 1_000) - startMs);
  const longestMs = Math.max(0, ...lives);
  return longestMs >= HEALTHY_MS ? '' : `it has run for ${seconds(longestMs)}`;
}
