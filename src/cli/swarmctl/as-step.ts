import { Code, isSwarmError, oneLine } from '../../base/index.js';
import { awaitService, type FollowOptions } from '../../features/deployments/client/follow-service.js';
import { serviceNames } from './names.js';
import type { Session } from './session.js';

/** A problem that is gone after this time gets no line in a pipe. Nor does one that returns. */
const GRACE_MS = 1_000;

/** Time between two lines of `--verbose` that differ only in their amount. */
const AMOUNT_PERIOD_MS = 5_000;

/** Says what a step does now. `amount` is how much it has copied. */
export type ShowStep = (text: string, more?: { readonly problem?: string; readonly amount?: string }) => Promise<void>;

interface StepWords {
  readonly label: string;
  /** How it has ended. Default: its last text. */
  readonly done?: string;
  /** Begins its lines under `--verbose`. Default: the label. */
  readonly prefix?: string;
  readonly isMinor?: boolean;
}

/** Shows work as one step. One that the user stops waiting for has not failed. */
export async function asStep<T>(
  { report, signal, clock }: Session,
  { label, done, prefix = `${label}: `, isMinor = false }: StepWords,
  work: (show: ShowStep) => Promise<T>,
): Promise<T> {
  const graceEndMs = clock.monotonicMs() + GRACE_MS;
  const problems = new Set(['']);
  let last = { text: '', line: '' };
  let detailMs = 0;
  try {
    const result = await work(async (text, { problem = '', amount = '' } = {}) => {
      const line = oneLine(prefix + [text, problem].filter(Boolean).join('; '));
      const isAmountDue = amount !== '' && clock.monotonicMs() - detailMs >= AMOUNT_PERIOD_MS;
      if (line !== last.line || isAmountDue) {
        detailMs = clock.monotonicMs();
        await report.detail(line === last.line ? `${line}: ${amount}` : line);
      }
      last = { text, line };
      const isNews = !problems.has(problem) && clock.monotonicMs() >= graceEndMs;
      if (isNews) problems.add(problem);
      const detail = [text, amount, isNews ? '' : problem].filter(Boolean).join(': ');
      await report.step({ label, isMinor, state: 'running', detail, problem: isNews ? problem : '' });
    });
    await report.step({ label, isMinor, state: 'done', detail: done ?? last.text });
    return result;
  } catch (error) {
    const mayContinue = signal.aborted || isSwarmError(error, Code.DEADLINE_EXCEEDED);
    if (!mayContinue && last.line !== '') await report.step({ label, state: 'failed' });
    throw error;
  }
}

/** Shows a service as one step until it is as declared, and fails as {@link awaitService} does. */
export async function followAsStep(
  session: Session,
  serviceId: string,
  options: FollowOptions,
  words: Partial<StepWords> = {},
) {
  const name = (await serviceNames(session, [serviceId]).catch(() => undefined))?.get(serviceId) ?? serviceId;
  await asStep(session, { label: name, prefix: `${name}: `, ...words }, (show) =>
    awaitService(session, serviceId, options, ({ headline, reasons }) =>
      show(headline, { problem: reasons.join('; ') }),
    ),
  ).catch((error: unknown) => {
    session.report.explain({ interruption: `stopped waiting; the swarm continues: see swarmctl service ps ${name}` });
    throw error;
  });
}
