/** A process of `npm run sim`: it runs the seeds that it gets as messages, one after the other. */
import { errorText } from '../../../src/base/index.js';
import { SIMULATORS } from './simulators.test-helper.js';

/** Maximum memory between two seeds. A process that uses more is replaced. */
const MEMORY_BYTES_MAX = 1_000_000_000;
/** Maximum length of the broken rule in the summary of a fault. */
const RULE_CHARS_MAX = 240;

interface Job {
  readonly simulator: string;
  readonly seed: number;
  readonly isTraced: boolean;
}

interface Result {
  /** The broken rule, if any. */
  readonly fault?: string;
  readonly trace?: string;
  readonly met?: readonly string[];
  /** Whether this process ends now, and takes no more seeds. */
  readonly isLast: boolean;
}

let isTraced = false;
let isEnding = false;

process.on('message', (job: Job | 'end') => (job === 'end' ? process.exit() : void run(job)));
process.on('disconnect', () => process.exit());
// Such an error has no owner, so it counts for the current seed. What is left of that seed could disturb the next one.
process.on('uncaughtException', (error) => report({ ...failure(error), isLast: true }));
// Asks for the first seed.
report({ isLast: false });

async function run({ simulator, seed, ...job }: Job): Promise<void> {
  isTraced = job.isTraced;
  // Nodes make thousands of errors, and only a trace shows where.
  if (!isTraced) Error.stackTraceLimit = 0;
  const result = await resultOf(simulator, seed);
  report({ ...result, isLast: process.memoryUsage.rss() > MEMORY_BYTES_MAX });
}

async function resultOf(simulator: string, seed: number): Promise<Omit<Result, 'isLast'>> {
  try {
    const simulate = SIMULATORS[simulator];
    if (simulate === undefined) throw new Error(`there is no simulator ${simulator}`);
    const { trace, met = [] } = await simulate({ seed, ...(isTraced ? { tailLines: Number.POSITIVE_INFINITY } : {}) });
    return isTraced ? { met, trace: trace.join('\n') } : { met };
  } catch (error) {
    return failure(error);
  }
}

function failure(error: unknown): Omit<Result, 'isLast'> {
  const rule = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  const stack = rule instanceof Error ? rule.stack : '';
  return { fault: inOneLine(rule), ...(isTraced ? { trace: `${errorText(error)}\n\n${stack}` } : {}) };
}

/** The messages of an error and its causes. */
function inOneLine(error: unknown): string {
  let text = errorText(error);
  let cause = error instanceof Error ? error.cause : undefined;
  while (cause instanceof Error) {
    if (!text.includes(cause.message)) text += `: ${cause.message}`;
    cause = cause.cause;
  }
  const line = text.replace(/\s*\n\s*/g, '; ');
  return line.length > RULE_CHARS_MAX ? `${line.slice(0, RULE_CHARS_MAX)}…` : line;
}

function report(result: Result): void {
  if (isEnding) return;
  isEnding = result.isLast;
  process.send?.(result, undefined, undefined, () => {
    if (result.isLast) process.exit();
  });
}
