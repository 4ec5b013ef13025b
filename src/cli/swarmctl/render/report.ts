import { Notice_Kind, noticeLine, plainNotice, type DataLoss, type Notice } from '../../../api/index.js';
import { errorText, oneLine, printable, type Clock, type Timer } from '../../../base/index.js';
import type { Report } from '../../../features/connection.js';
import type { TransferEvent } from '../../../features/transfer.js';
import type { Terminal } from '../terminal.js';
import { copyProgress } from './copy-progress.js';
import { redraw } from './redraw.js';
import { hasEnded, isWorthLine, stepLine, stepLines, type Step, type TimedStep } from './steps.js';
import { displayWidth } from './text.js';
import { wrapSentence } from './wrap.js';

const PIPE_WIDTH = 120;
const REDRAW_PERIOD_MS = 500;
/** After this long without a line, a pipe is told what is awaited. The time doubles, up to the second value. */
const SILENCE_MS = 20_000;
const SILENCE_MAX_MS = 300_000;
const AWAITED_ROWS_MAX = 6;
/** A terminal keeps the line of a minor step that has taken this long. */
const NOTICED_MS = 2_000;

/** Red, green and yellow, for the beginnings of lines. */
const COLOURS = [
  [31, /^( {2}✘|swarmctl:)/gm],
  [32, /^ {2}✔/gm],
  [33, /^warning:/gm],
] as const;

/** What the user can do. The command gets a line of its own. */
export interface Advice {
  readonly text: string;
  readonly command?: string;
}

export interface FailureParts {
  /** The cause, if the user has pressed Ctrl-C. */
  readonly interruption?: string;
  readonly logs?: readonly { readonly of: string; readonly lines: readonly string[] }[];
  /** What runs now. */
  readonly standing?: readonly string[];
  readonly next?: Advice | undefined;
}

/** Ends a command. The program prints it last, so nothing follows it. The message is the cause. */
export class Failure extends Error {
  constructor(
    cause: string,
    readonly parts: FailureParts = {},
  ) {
    super(cause);
  }
}

export interface ReporterOptions {
  readonly isVerbose: boolean;
  readonly isJson?: boolean;
  /** `NO_COLOR` and `TERM` are read, and `COLUMNS` for a pipe. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Completes the commands in a text. */
  readonly hinted: (text: string) => string;
}

/**
 * Shows what a command does, on standard error unless a method says otherwise. A terminal has a line for each step,
 * which is redrawn. A pipe gets a line when a step has ended or gone wrong. Control characters are never passed on.
 */
export class Reporter {
  readonly #steps = new Map<string, TimedStep>();
  /** The warnings so far. Each promise resolves when its lines are written. */
  readonly #warnings = new Map<string, Promise<void>>();
  /** What is known about an error that is on its way to the end of the command. */
  #explanation: FailureParts = {};
  /** The width of each line of the steps that the terminal shows. */
  #drawnWidths: readonly number[] = [];
  #timer: Timer | undefined;

  constructor(
    readonly options: ReporterOptions,
    readonly terminal: Terminal,
    readonly clock: Clock,
  ) {}

  get isVerbose(): boolean {
    return this.options.isVerbose;
  }

  /** The width of prose. With `--verbose` or `--json`, a pipe gets each fact on one line, for programs. */
  get width(): number {
    if (this.terminal.errorColumns) return this.terminal.errorColumns - 1;
    return this.isVerbose || this.options.isJson ? Infinity : Number(this.options.environment['COLUMNS']) || PIPE_WIDTH;
  }

  get #isLive(): boolean {
    return Boolean(this.terminal.errorColumns) && this.options.environment['TERM'] !== 'dumb';
  }

  /** Adds or updates steps. Name all of them early, so that their lines align. */
  async step(...steps: readonly Step[]): Promise<void> {
    const nowMs = this.clock.monotonicMs();
    const news: TimedStep[] = [];
    for (const step of steps) {
      const key = step.key ?? step.label;
      const before = this.#steps.get(key);
      const startMs = before?.startMs ?? (step.state === 'running' ? nowMs : undefined);
      const endMs = hasEnded(step) ? (before?.endMs ?? nowMs) : undefined;
      const isDone = step.state === 'done';
      const earlierDetail = step.problem || step.state === 'failed' ? undefined : before?.doneDetail;
      const doneDetail = isDone ? (step.detail ?? '') : earlierDetail;
      const timed = { ...step, startMs, endMs, doneDetail, lastProblem: step.problem || before?.lastProblem };
      this.#steps.set(key, timed);
      const hasNewProblem = timed.lastProblem !== before?.lastProblem;
      // A service may count as working again for a moment after it was done.
      const isRepeated = isDone && doneDetail === earlierDetail;
      const hasJustEnded = step.state !== before?.state && !isRepeated && isWorthLine(timed, SILENCE_MS);
      if (hasEnded(step) ? hasJustEnded : hasNewProblem) news.push(timed);
    }
    if (this.#isLive) return this.#draw();
    if (this.#timer === undefined) this.#awaitSilence();
    await this.#write(news.flatMap((step) => this.#wrapped(stepLine(step, [...this.#steps.values()], nowMs))));
  }

  /** A step that shows how much of a transfer has passed. It goes away at the end, whatever the outcome. */
  bytes(label: string, totalBytes = 0n): Report<TransferEvent> {
    let startMs = 0;
    return ({ bytes, isOver }) => {
      const nowMs = this.clock.monotonicMs();
      if (bytes === 0) startMs = nowMs;
      if (isOver) return this.#steps.delete(label) ? this.step() : undefined;
      const detail = copyProgress(BigInt(bytes), totalBytes, nowMs - startMs);
      const step = this.#steps.get(label);
      if (step === undefined || bytes === 0) return this.step({ label, state: 'running', detail });
      // The timer shows it: chunks are too many to draw each.
      return void this.#steps.set(label, { ...step, detail });
    };
  }

  /** Lines for `--verbose`. They are not wrapped. */
  async detail(...texts: readonly string[]): Promise<void> {
    if (this.isVerbose)
      await this.#write(texts.flatMap((text) => this.options.hinted(text).split('\n')).map(printable));
  }

  note(text: string, ...advice: readonly Advice[]): Promise<void> {
    return this.#write(this.#prose(text, advice));
  }

  /** Each text is one note, even if a name in it has a line end. */
  async notes(texts: readonly string[]): Promise<void> {
    for (const text of texts) await this.note(oneLine(text));
  }

  /** Prose on standard output, such as a plan. */
  print(text: string): Promise<void> {
    return this.above(() => this.terminal.write(joined(this.#prose(text))));
  }

  /** Shows a warning at once, so that it never follows the deed that it warns of. Each is shown once. */
  warn(text: string, ...remedies: readonly Advice[]): void {
    this.#showOnce(text, () => this.#write(this.#prose(`warning: ${oneLine(text)}`, remedies, '  ')));
  }

  warnOfEach(texts: readonly string[]): void {
    for (const text of texts) this.warn(text);
  }

  /** Like {@link warn}, on standard output, for a warning that is part of a plan. Further lines of the text stay lines. */
  printWarning(text: string): void {
    this.#showOnce(text, () => this.print(`warning: ${text}`));
  }

  /** Shows what the command is about to delete or leave behind. Call it before the question and the deed. */
  async warnOfLosses(losses: readonly DataLoss[]): Promise<void> {
    for (const [at, loss] of losses.entries()) {
      const { text, remedy, remedyCommand } = loss;
      // A command for several volumes is printed once, after the last of them.
      const isRepeated =
        remedyCommand !== '' &&
        losses.slice(at + 1).some((next) => next.remedyCommand === remedyCommand && next.text !== text);
      const advice =
        remedy === '' || isRepeated ? [] : [{ text: remedy, ...(remedyCommand !== '' && { command: remedyCommand }) }];
      this.warn(text, ...advice);
      await this.#warnings.get(text);
      this.terminal.lossShown?.(loss);
    }
  }

  /** Like {@link notes}, for texts whose line ends are meant. */
  tell(texts: readonly string[]): Promise<void> {
    return this.notices(texts.map(plainNotice));
  }

  /** Shows the warnings last. */
  async notices(notices: readonly Notice[]): Promise<void> {
    const isWarning = ({ kind }: Notice): boolean => kind === Notice_Kind.WARNING;
    for (const notice of notices) if (!isWarning(notice)) await this.note(noticeLine(notice));
    for (const { text: warning } of notices.filter(isWarning)) {
      const [first = '', ...rest] = warning.split('\n');
      this.warn(first, ...rest.map((line) => ({ text: line.trim() })));
    }
  }

  /** Adds to the report of an error that the caller throws next. */
  explain(parts: FailureParts): void {
    this.#explanation = { ...this.#explanation, ...parts };
  }

  /** Shows the result, and what the user can do next. `isOutput` puts the result on standard output. */
  async result(text: string, { next = [], isOutput = false }: ResultOptions = {}): Promise<void> {
    await this.settle();
    if (text !== '') await (isOutput ? this.print(text) : this.note(text));
    await this.#write(next.flatMap((advice) => this.#advice(advice)));
  }

  /** Shows the cause, the log lines, what runs now, and the next step. */
  async failure(error: unknown, isInterrupted = false): Promise<void> {
    const { interruption, logs = [], standing = [], next } = error instanceof Failure ? error.parts : this.#explanation;
    const message = isInterrupted && !(error instanceof Failure) ? interruption : errorText(error);
    this.#explanation = {};
    await this.settle();
    if (message === undefined) return;
    const written = logs.filter(({ lines }) => lines.length > 0);
    await this.#write([
      ...this.#prose(`swarmctl: ${oneLine(message)}`),
      ...written.flatMap(({ of, lines }) =>
        [`last lines of ${of}:`, ...lines.map((line) => `  ${line.trimEnd()}`)].map(printable),
      ),
      ...standing.flatMap((line) => this.#wrapped(line)),
      ...(next === undefined ? [] : this.#advice(next)),
    ]);
  }

  /** Leaves the steps as they are, and waits until the warnings are written. Questions and the end of a command call it. */
  async settle(): Promise<void> {
    this.#forgetSteps();
    await Promise.all(this.#warnings.values());
  }

  /** Lets `write` put whole lines on the terminal: above steps that continue, or below those that have ended. */
  async above(write: () => Promise<void>): Promise<void> {
    if (!this.#isLive) {
      this.#awaitSilence();
      return write();
    }
    if ([...this.#steps.values()].every(hasEnded)) this.#forgetSteps();
    if (this.#drawnWidths.length === 0) return write();
    // No await between the three, or the timer could draw in between.
    await Promise.all([this.#draw(0), write(), this.#draw()]);
  }

  #showOnce(text: string, show: () => Promise<void>): void {
    if (this.#warnings.has(text)) return;
    const shown = show();
    // A failure to write is thrown by `settle`.
    shown.catch(() => undefined);
    this.#warnings.set(text, shown);
  }

  #forgetSteps(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#steps.clear();
    this.#drawnWidths = [];
  }

  #draw(rowsMax = Math.max(2, (this.terminal.size?.rows || 24) - 4)): Promise<void> {
    const steps = [...this.#steps.values()].filter((step) => isWorthLine(step, NOTICED_MS));
    const lines = rowsMax === 0 ? [] : stepLines(steps, rowsMax, this.clock.monotonicMs());
    const columns = this.terminal.errorColumns ?? Infinity;
    // A terminal that has shrunk has wrapped the lines.
    const drawnRows = this.#drawnWidths.reduce((rows, width) => rows + Math.max(1, Math.ceil(width / columns)), 0);
    const text = redraw(drawnRows, [], 0) + this.#coloured(redraw(0, lines, columns));
    this.#drawnWidths = lines.map((line) => Math.min(displayWidth(line), columns - 1));
    this.#repeat(REDRAW_PERIOD_MS, () => this.#draw());
    return this.terminal.writeError(text);
  }

  #awaitSilence(delayMs = SILENCE_MS): void {
    this.#repeat(delayMs, () => {
      const open = [...this.#steps.values()].filter((step) => !hasEnded(step));
      const lines = stepLines(open, AWAITED_ROWS_MAX, this.clock.monotonicMs());
      this.#awaitSilence(Math.min(2 * delayMs, SILENCE_MAX_MS));
      return this.terminal.writeError(joined(lines.flatMap((line) => this.#wrapped(line))));
    });
  }

  /** Replaces the timer. There is one only while a step continues. */
  #repeat(delayMs: number, show: () => Promise<void>): void {
    this.#timer?.cancel();
    const continues = ![...this.#steps.values()].every(hasEnded);
    this.#timer = continues ? this.clock.setTimer(delayMs, () => void show()) : undefined;
  }

  async #write(lines: readonly string[]): Promise<void> {
    if (lines.length > 0) await this.above(() => this.terminal.writeError(this.#coloured(joined(lines))));
  }

  #prose(text: string, advice: readonly Advice[] = [], indent = ''): readonly string[] {
    const lines = text.split('\n').flatMap((line) => this.#wrapped(line));
    return [...lines, ...advice.flatMap((each) => this.#advice(each, indent))];
  }

  #advice({ text, command }: Advice, indent = ''): readonly string[] {
    if (command === undefined) return this.#wrapped(indent + text);
    if (this.width === Infinity) return this.#wrapped(`${indent}${text}: ${command}`);
    return [...this.#wrapped(`${indent}${text}:`), `${indent}  ${printable(this.options.hinted(command))}`];
  }

  #wrapped(line: string): readonly string[] {
    return wrapSentence(printable(this.options.hinted(line)), this.width);
  }

  #coloured(text: string): string {
    if (!this.#isLive || this.options.environment['NO_COLOR']) return text;
    return COLOURS.reduce((result, [code, start]) => result.replace(start, `\u001b[${code}m$&\u001b[0m`), text);
  }
}

interface ResultOptions {
  readonly next?: readonly Advice[];
  readonly isOutput?: boolean;
}

function joined(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}
