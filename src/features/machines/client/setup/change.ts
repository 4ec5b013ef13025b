import { errorText, LinkedController, NEVER, sleep, within } from '../../../../base/index.js';
import { restoreContainers } from './containers.js';
import { refused, type Host } from './host.js';
import { dependentSteps, fileSteps, isCleanUp, stepsTo, stepText, STOP_ENGINE, type Step } from './plan.js';
import { surveyFiles, unitsOf, type Survey } from './survey.js';
import { propertiesOf, warnOfLateStops } from './systemd.js';
import { API_SOCKET, ENGINE_SOCKET, type Units } from './units.js';

/**
 * The timeout of a step. It is long because Docker takes minutes to start with many containers, and systemd sets no
 * limit for that.
 */
const COMMAND_TIMEOUT_MS = 600_000;

/**
 * How long to wait for an API. swarmd answers once its node is ready, or has stopped waiting for the other managers.
 */
const ANSWER_TIMEOUT_MS = 90_000;

/** How long a swarmd without a socket must run to count as started. A port in use ends it within a second. */
const STARTED_MS = 3_000;
const POLL_PERIOD_MS = 250;

export interface Change {
  readonly from: Survey;
  readonly to: Units;
  /** Absolute path of swarmd. */
  readonly program: string;
}

/** Sets the machine up. If that fails or the signal aborts, it restores the previous units, and throws. */
export async function setUp(change: Change, host: Host, signal: AbortSignal): Promise<void> {
  const begun: Step[] = [];
  try {
    for (const step of stepsTo(change.to, change.from, change.program)) {
      signal.throwIfAborted();
      begun.push(step);
      await perform(step, host, signal);
    }
    await checkRuns(change.to, host, signal);
    signal.throwIfAborted();
  } catch (error) {
    const reason = errorText(signal.aborted ? signal.reason : error);
    host.report({ kind: 'taking back', error: reason });
    const outcome = await rollBack(change, begun, host).then(
      () => 'The setup was rolled back',
      (failure: unknown) =>
        `The rollback failed too: ${errorText(failure)}. Fix that, and run the setup again or with --undo`,
    );
    throw refused(`${reason.replace(/\.$/, '')}. ${outcome}`);
  }
  await resume(change, begun, 'name', host);
  if (change.to.socket !== undefined) await warnOfLateStops(change.from.dependents, host);
}

/** Removes the units. It continues after a step that fails, because the later ones start Docker. */
export async function undo(change: Change, host: Host): Promise<void> {
  const steps = stepsTo(change.to, change.from, change.program);
  try {
    await performAll(steps, change.to, host);
  } catch (error) {
    throw refused(`${errorText(error)}: fix that, and run "swarmd setup --undo" again`);
  } finally {
    await resume(change, steps, 'name', host);
  }
}

async function rollBack({ from, to, program }: Change, begun: readonly Step[], host: Host): Promise<void> {
  if (begun.every(({ kind }) => kind !== 'run')) {
    for (const step of fileSteps(from.units, unitsOf(host)).toReversed()) await perform(step, host, NEVER);
    return;
  }
  // A socket unit without the drop-in was left by a killed setup, and is not worth restoring.
  const earlier = from.units.socket !== undefined && from.units.engineSocket === undefined ? {} : from.units;
  // Networks can only have been made if swarmd was started, which the last step does.
  const hasStarted = to.engineSocket !== undefined && begun.length === stepsTo(to, from, program).length;
  const isMoved = hasStarted || (from.isMoved && !begun.includes(STOP_ENGINE));
  const steps = stepsTo(earlier, { ...surveyFiles(host), isMoved, dependents: from.dependents }, program);
  try {
    await performAll(steps, earlier, host);
  } finally {
    await resume({ from, to: earlier }, [...begun, ...steps], 'restart', host);
  }
}

async function performAll(steps: readonly Step[], units: Units, host: Host): Promise<void> {
  const failures: string[] = [];
  for (const step of steps) {
    if (failures.length > 0 && isCleanUp(step)) continue;
    await perform(step, host, NEVER).catch((error: unknown) => failures.push(errorText(error)));
  }
  if (failures.length > 0) throw new Error(failures[0]);
  if (units.service !== undefined) await checkRuns(units, host, NEVER);
}

async function perform(step: Step, host: Host, signal: AbortSignal): Promise<void> {
  host.report({ kind: 'step', step });
  try {
    if (step.kind === 'write') host.write(step.path, step.text);
    else if (step.kind === 'remove') host.remove(step.path);
    else
      await within(host.clock, step.timeoutMs ?? COMMAND_TIMEOUT_MS, signal, (inner) => host.run(step.command, inner));
  } catch (error) {
    if (step.kind === 'run' && step.mayFail === true) host.report({ kind: 'step failed', error });
    else throw new Error(`${stepText(step)} failed: ${errorText(error)}`, { cause: error });
  }
}

/** Starts the units and containers that were stopped with the engine. */
async function resume(
  { from, to }: Pick<Change, 'from' | 'to'>,
  steps: readonly Step[],
  cutOff: 'name' | 'restart',
  host: Host,
): Promise<void> {
  const hasRestarted = steps.includes(STOP_ENGINE);
  if (!hasRestarted && to.socket === undefined) return;
  for (const step of dependentSteps('start', from)) await perform(step, host, NEVER);
  await restoreContainers(
    from.containers,
    { startsStopped: hasRestarted, restartsCutOff: cutOff === 'restart' },
    host,
  ).catch((error: unknown) => host.report({ kind: 'containers unchecked', error }));
}

async function checkRuns(units: Units, host: Host, signal: AbortSignal): Promise<void> {
  using both = new LinkedController(signal);
  const started =
    units.socket === undefined ? sleep(host.clock, STARTED_MS, both.signal) : checkAnswers(host, both.signal);
  const checks = [started, watchSwarmd(host, both.signal)];
  try {
    await Promise.race(checks);
  } finally {
    both.abort(new Error('checked'));
    await Promise.allSettled(checks);
  }
}

/** Waits until both APIs answer. Connecting proves nothing, because systemd accepts connections on their behalf. */
async function checkAnswers(host: Host, signal: AbortSignal): Promise<void> {
  for (const [unit, socket] of Object.entries({ docker: ENGINE_SOCKET, swarmd: API_SOCKET })) {
    await within(host.clock, ANSWER_TIMEOUT_MS, signal, (inner) =>
      host.ask(socket, { method: 'GET', path: '/version' }, inner),
    ).catch((cause: unknown) => {
      throw new Error(`${socket} does not answer (${errorText(cause)}): see journalctl --unit ${unit}`, { cause });
    });
  }
}

/** Throws the last log line of swarmd once it ends. systemd itself reports success, because it keeps restarting it. */
async function watchSwarmd(host: Host, signal: AbortSignal): Promise<never> {
  const pid = async (): Promise<string> => (await propertiesOf('swarmd.service', host))('MainPID')[0] ?? '0';
  const first = await pid();
  if (first !== '0') while ((await pid()) === first) await sleep(host.clock, POLL_PERIOD_MS, signal);
  await host.run(['journalctl', '--sync'], signal).catch(errorText);
  const words = ['--unit', 'swarmd', '--identifier', 'swarmd', '--lines', '1', '--output', 'cat'];
  const line = await host.run(['journalctl', ...words], signal).catch(() => '');
  throw new Error(`swarmd does not stay up: ${line.trim() || 'see journalctl --unit swarmd'}`);
}
