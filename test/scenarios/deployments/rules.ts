import { DeployedService_Change, Deployment_Origin, Deployment_State } from '../../../src/api/index.js';
import { lacksNode } from '../../../src/features/stacks/model/index.js';
import type { Log } from './checks.js';
import { MIGRATION, type Containers, type Wanted } from './containers.js';
import { resultOf, type Command } from './shell.js';
import { isSound, type StackFile } from './stack-file.js';
import type { Seen, Witness } from './witness.js';

const { DEPLOY, ROLLBACK, AUTOMATIC_ROLLBACK } = Deployment_Origin;
const { SUCCEEDED, FAILED, OVERTAKEN } = Deployment_State;

/** A report of an agent and the leader's verdict take a moment to be stored. */
const REPORT_MS = 500;

const INTERRUPTED = 130;

/** Commands that end without a verdict. */
const GAVE_UP = /gave up waiting|stopped waiting/;

export interface Facts {
  readonly log: Log;
  readonly commands: readonly Command[];
  readonly containers: Containers;
  readonly witness: Witness;
}

/** Judges all that has happened so far. Call it while no command runs. */
export function judgeHistory(facts: Facts): void {
  judgeContainers(facts);
  for (const seen of facts.witness.deployments.values()) {
    judgeTurn(facts, seen);
    if (seen.record.state === SUCCEEDED) judgeSuccess(facts, seen);
    if (seen.record.state === FAILED) judgeFailure(facts, seen);
  }
  for (const command of facts.commands) {
    if (command.deploy !== undefined) judgeRefusal(facts, command, command.deploy.file);
    judgeAnswer(facts, command);
    const [, revision] = /^shop is back on revision (\d+)/m.exec(command.terminal.err) ?? [];
    if (revision !== undefined) judgeWentBack(facts, command, Number(revision));
    for (const [, service = ''] of command.terminal.err.matchAll(/^(\w+) keeps its old version$/gm)) {
      judgeKept(facts, command, service);
    }
  }
}

/** The command that the output names for going back, without the program's name. */
export function wayBackOf({ terminal }: Command): string | undefined {
  return /\bto (?:go back|undo it): swarmctl (.*)$/m.exec(terminal.err)?.[1];
}

export function targetOf({ witness }: Facts, line: string): readonly Wanted[] | undefined {
  return witness.revisions.get(Number(/--to (\d+)/.exec(line)?.[1]));
}

function judgeContainers({ log, containers, commands, witness }: Facts): void {
  const migrations = containers.of(MIGRATION);
  const databases = containers.all.filter(({ version }) => version.startsWith('db:'));
  for (const { service, version, release, startMs } of containers.all) {
    if (!version.startsWith('app:') || service === MIGRATION) continue;
    const isMigrated = migrations.some(
      (one) => one.release >= release && one.state === 'completed' && one.endMs <= startMs,
    );
    const warning = new RegExp(`^service ${service}: .* will start after this version of it$`, 'm');
    const isAnnounced = commands.some((one) => one.startMs <= startMs && warning.test(one.terminal.out));
    const isInOrder = isMigrated || isAnnounced;
    log.judge('order: new code follows its migration', `${service} ${version}`, isInOrder, `it started at ${startMs}`);
  }
  for (const [at, { service, startMs }] of databases.entries()) {
    const rival = databases.slice(0, at).find(({ endMs }) => endMs > startMs);
    log.judge(
      'data: a volume has one writer',
      `${service} at ${startMs}`,
      rival === undefined,
      `${rival?.service} ran`,
    );
  }
  for (const [release, ofRelease] of Map.groupBy(migrations, (one) => one.release)) {
    const runs = new Set(ofRelease.map(({ run }) => run)).size;
    const taken = commands.filter(
      ({ name, deploy }) => deploy?.file.release === release && witness.by(name).length > 0,
    );
    const otherwise = `${taken.length} commands have run its migration ${runs} times`;
    log.judge('once: a repeated call deploys once', `release ${release}`, runs <= taken.length, otherwise);
  }
}

function judgeTurn({ log, witness, commands }: Facts, { record, startMs, followsStall }: Seen): void {
  const command = commands.find(({ name }) => name === record.order?.account);
  if (command === undefined) return;
  for (const other of witness.deployments.values()) {
    const isEarlier = other.record.number < record.number && other.record.order !== undefined;
    if (!isEarlier || other.endMs < startMs || (other.endMs === startMs && other.record.state !== OVERTAKEN)) continue;
    const subject = `deployment ${other.record.number} before ${record.number}`;
    log.judge('turn: the other was taken over', subject, other.endMs === startMs, 'both were at work');
    if (command.deploy?.takeOver === false)
      log.judge('turn: the other was stalled', subject, followsStall, 'it was not');
  }
}

function judgeSuccess(facts: Facts, { record, startMs, endMs }: Seen): void {
  const { log, containers, commands, witness } = facts;
  if (record.origin !== DEPLOY && record.origin !== ROLLBACK) return;
  const command = commands.find(({ name }) => name === record.order?.account);
  const file = command?.deploy?.file;
  const subject = `deployment ${record.number}`;
  const members = new Map(record.services.map(({ name, change }) => [name, change]));
  const ofRevision = witness.revisions.get(record.revision)?.filter(({ service }) => members.has(service));
  const declared = file === undefined ? (targetOf(facts, command?.line ?? '') ?? ofRevision ?? []) : wantedBy(file);
  const removed = [...members].filter(([, change]) => change === DeployedService_Change.REMOVED);
  // A service that was said to wait for its node must run nothing.
  const waiting = record.services.filter((one) => lacksNode(one) && one.running === 0).map(({ name }) => name);
  const wanted = [
    ...declared.map((one) => (waiting.includes(one.service) ? { ...one, replicas: 0 } : one)),
    ...removed.map(([service]) => ({ service, version: '', replicas: 0 })),
  ];
  log.judge(
    file === undefined ? 'success: the revision ran again' : 'success: exactly this version ran',
    subject,
    declared.length > 0 && [endMs, endMs - REPORT_MS].some((ms) => wanted.every((one) => ranAsWanted(facts, one, ms))),
    wanted.map((one) => `${containers.textAt(one.service, endMs)}, not ${one.replicas} of ${one.version}`).join('; '),
  );
  if (file === undefined) return;
  const isMigrated = containers
    .of(MIGRATION)
    .some(
      (one) =>
        one.release === file.release && one.state === 'completed' && one.startMs >= startMs && one.endMs <= endMs,
    );
  log.judge('success: its migration has completed', subject, isMigrated, 'it has not');
}

/** A service may have more replicas than it declares, but only as many as somebody has scaled it to. */
function ranAsWanted({ containers, commands }: Facts, wanted: Wanted, ms: number): boolean {
  const scaled = commands.flatMap(({ line, startMs }) => {
    const count = Number(new RegExp(`scale ${wanted.service}=(\\d+)`).exec(line)?.[1]);
    return startMs <= ms && wanted.replicas > 0 && count > wanted.replicas ? [count] : [];
  });
  return [wanted.replicas, ...scaled].some((replicas) => containers.ranExactly({ ...wanted, replicas }, ms));
}

/** Each service that the failed deployment has changed ran as in that revision, when the rollback ended. */
function judgeWentBack(facts: Facts, command: Command, revision: number): void {
  const { log, witness, containers } = facts;
  const [failed] = witness.by(command.name);
  const rollback = failed && witness.deployments.get(failed.record.number + 1);
  if (failed === undefined || rollback === undefined) return;
  const isUpdated = ({ service }: Wanted): boolean =>
    failed.record.services.some(({ name, change }) => name === service && change === DeployedService_Change.UPDATED) &&
    !rollback.record.services.some((one) => one.name === service && lacksNode(one));
  const wanted = (witness.revisions.get(revision) ?? []).filter(isUpdated);
  const { endMs } = rollback;
  log.judge(
    'way back: the swarm has taken it as it says',
    command.name,
    [endMs, endMs - REPORT_MS].some((ms) => wanted.every((one) => ranAsWanted(facts, one, ms))),
    wanted.map((one) => `${containers.textAt(one.service, endMs)}, not ${one.replicas} of ${one.version}`).join('; '),
  );
}

function judgeFailure({ log, commands, containers }: Facts, { record, startMs, endMs }: Seen): void {
  const file = commands.find(({ name }) => name === record.order?.account)?.deploy?.file;
  if (file === undefined) return;
  const hasLost = record.services.some(({ name }) => containers.lostAt(name, endMs).length > 0);
  const isChanged = commands.some(
    (one) => one.line.startsWith('service') && one.endMs >= startMs && one.startMs <= endMs,
  );
  const hasCause = !isSound(file) || hasLost || isChanged;
  log.judge('failure: it has a cause', `deployment ${record.number}`, hasCause, record.reason);
}

function wantedBy({ release, dbRelease, secretRelease, dbName, workerName, replicas, programs }: StackFile): Wanted[] {
  return [
    { service: `shop_${dbName}`, version: `db:${dbRelease} ${programs.db}`, replicas: 1 },
    { service: 'shop_web', version: `app:${release} ${programs.web} key:${secretRelease}`, replicas },
    { service: `shop_${workerName}`, version: `app:${release} ${programs.worker} key:${secretRelease}`, replicas: 1 },
  ];
}

function judgeRefusal({ log, witness, commands }: Facts, command: Command, { release, flaw }: StackFile): void {
  const { name, terminal, startMs, endMs } = command;
  const isTaken = witness.by(name).length > 0;
  if (flaw === 'invalid' || flaw === 'taken port' || flaw === 'forbidden') {
    log.judge('refusal: a flaw is refused', name, !isTaken && command.exitCode !== 0, resultOf(command));
  }
  const mayGoOn =
    /may have received the deployment|to follow it|overtaken|deploy again|being rolled back|is deployed/.test(
      terminal.err,
    );
  if (mayGoOn) return;
  if (flaw === undefined) {
    // What is left of a renamed service may hold the port or the volume, and a lost node may have the volume.
    const isExcused = /gave up|stopped waiting|no node can take|is down|no leader|have a leader|was closed/.test(
      terminal.err,
    );
    const isInTheWay =
      command.deploy?.prune === false && /already in use|would write to volume|would start after/.test(terminal.err);
    log.judge(
      'refusal: a file without a flaw is taken',
      name,
      isExcused || isInTheWay || command.exitCode !== 1,
      resultOf(command),
    );
  }
  const isBrought = commands.some((one) => one.deploy?.file.release === release && witness.by(one.name).length > 0);
  const isRemoving = (ms: number): boolean =>
    [...witness.deployments.values()].some((seen) => seen.startMs <= ms && ms <= seen.endMs);
  const hasRemoved = witness.removalsMs.some((ms) => startMs <= ms && ms <= endMs && !isRemoving(ms));
  const isUntouched = !isTaken && !hasRemoved && (isBrought || !witness.releases.has(release));
  log.judge('refusal: nothing has changed', name, isUntouched, resultOf(command));
}

function judgeAnswer(facts: Facts, command: Command): void {
  const { log, witness, containers } = facts;
  const { name, line, exitCode, terminal, startMs, endMs } = command;
  const records = witness.by(name);
  log.judge('once: a repeated call deploys once', name, records.length <= 1, `it has ${records.length} records`);
  if (!line.startsWith('stack')) return;
  const all = [...witness.deployments.values()];
  const followed = all.filter(
    (seen) =>
      seen.startMs <= endMs && (witness.deployments.get(seen.record.number + 1)?.startMs ?? Infinity) >= startMs,
  );
  const own = line.startsWith('stack follow') ? followed : records;
  const claims = exitCode === 0 || /^shop is (deployed|rolled back)/m.test(terminal.err);
  const hasSucceeded = own.some((seen) => seen.record.state === SUCCEEDED && seen.endMs <= endMs);
  if (claims) log.judge('success: the command tells what the record does', name, hasSucceeded, resultOf(command));
  const [seen] = records;
  if (seen === undefined) return;
  if (
    seen.record.state === OVERTAKEN &&
    exitCode === 1 &&
    !GAVE_UP.test(terminal.err) &&
    !/to follow it|may have received/.test(terminal.err)
  ) {
    log.judge('turn: an overtaken command says so', name, terminal.err.includes('was overtaken'), resultOf(command));
  }
  if (exitCode === INTERRUPTED) {
    const isTold = terminal.err.includes('continue') || seen.endMs <= endMs;
    log.judge('interrupt: it says that the swarm continues', name, isTold, resultOf(command));
  }
  const back = wayBackOf(command);
  if (back === undefined) return;
  const target = targetOf(facts, back) ?? [];
  const hasRun = ({ service, version }: Wanted): boolean =>
    containers.of(service).some((one) => one.version === version && one.program !== 'crashes' && one.startMs <= endMs);
  const isKnown = target.length > 0 && target.every(hasRun);
  log.judge('way back: it leads to what ran', name, isKnown, `${back} leads to ${JSON.stringify(target)}`);
}

/** From the verdict until somebody acts, the service runs, and only versions that it ran before. */
function judgeKept({ log, witness, containers, commands }: Facts, command: Command, service: string): void {
  const [seen] = witness.by(command.name);
  if (seen === undefined) return;
  const later = [...witness.deployments.values()].filter(({ record }) => record.number > seen.record.number);
  const isAnnounced = command.terminal.err.includes('being rolled back');
  const acts = [
    ...later.filter(
      ({ record }) => record.order !== undefined || (isAnnounced && record.origin === AUTOMATIC_ROLLBACK),
    ),
    ...commands.filter(({ line, endMs }) => line.startsWith('service') && endMs >= seen.endMs),
  ];
  const [fromMs, untilMs] = [seen.endMs, Math.min(log.nowMs, ...acts.map(({ startMs }) => startMs))];
  if (untilMs <= fromMs) return;
  const all = containers.of(service);
  const old = new Set(all.filter(({ startMs }) => startMs <= fromMs).map(({ version }) => version));
  const isUp = (ms: number): boolean =>
    containers.runningAt(service, ms).length + containers.lostAt(service, ms).length > 0;
  const isWithin = (ms: number): boolean => fromMs < ms && ms < untilMs;
  const fresh = all.find(({ startMs, version }) => isWithin(startMs) && !old.has(version));
  const last = all.find(({ state, endMs }) => state === 'stopped' && isWithin(endMs) && !isUp(endMs));
  log.judge(
    'failure: it keeps its old version',
    `${service} after ${command.name}`,
    (isUp(fromMs) || isUp(fromMs - REPORT_MS)) && fresh === undefined && last === undefined,
    `${containers.textAt(service, fromMs)}; then started: ${fresh?.version}; stopped as the last one at: ${last?.endMs}`,
  );
}
