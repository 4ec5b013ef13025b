import type {
  Controller,
  CopiedChanges,
  VolumeChanges,
  WatchedVolume,
  WatchRequest,
} from '../../../agent/exec/index.js';
import {
  Code,
  counted,
  errorText,
  humanSize,
  oneLine,
  refusal,
  sleep,
  SwarmError,
  type Clock,
} from '../../../base/index.js';
import { PARTIAL_SUFFIX } from '../model/backup-failures.js';
import { PIPE_DIRECTORY } from '../model/pipe.js';
import { runScript } from './container-script.js';

/** The exit codes of `AWAIT`, for the requests of scripts/parts/changes.sh. */
const REQUESTS = { watch: 70, copy: 71, end: 72 };

const AWAIT = `until cd ${PIPE_DIRECTORY} 2>/dev/null; do sleep 0.2; done
until [ -e end ]; do
  [ ! -e watch ] || [ -e watch.answer ] || exit ${REQUESTS.watch}
  [ ! -e copy ] || [ -e copy.answer ] || exit ${REQUESTS.copy}
  sleep 0.2
done
exit ${REQUESTS.end}`;

const ANSWER = `cd ${PIPE_DIRECTORY} && printf %s "$ANSWER" >answer && mv answer "$REQUEST.answer"`;

/** Copies before a pause. Each has less to do than the one before, and shows how long the pause would be. */
const PREPARATIONS_MAX = 3;

const SHORT_PAUSE_MS = 100;

const PAUSES_MAX = 2;

/** Lets the application catch up. */
const BETWEEN_PAUSES_MS = 5_000;

export interface PauseDeps {
  /** Of the task with restic. */
  readonly job: Pick<Controller, 'access'>;
  readonly changes: VolumeChanges;
  readonly request: WatchRequest;
  readonly clock: Clock;
}

/** Answers the job's script until it has stored the files. Repeat it if it throws. */
export async function servePause(deps: PauseDeps, signal: AbortSignal): Promise<void> {
  const { job: container, changes, request, clock } = deps;
  using stack = new DisposableStack();
  let volume: WatchedVolume | undefined;
  const handlers = {
    watch: async () => (volume = stack.use(await changes.watch(request, signal))).rootInode,
    copy: async () => {
      using watched = volume;
      if (watched === undefined) throw refusal("the node's swarmd or engine has restarted meanwhile");
      const { files, bytes, durationMs } = await copyAtOneInstant(watched, request.limitMs, clock, signal);
      await watched.listUnchanged(`unchanged${PARTIAL_SUFFIX}`, signal);
      return `its containers were paused for ${seconds(durationMs)}, to copy ${counted(files, 'changing file')} (${humanSize(BigInt(bytes))})`;
    },
  };
  for (;;) {
    const { code, errors } = await runScript({ container, script: AWAIT }, signal);
    if (code === REQUESTS.end) return;
    const name = (['watch', 'copy'] as const).find((one) => REQUESTS[one] === code);
    if (name === undefined) throw new SwarmError(Code.ABORTED, `cannot wait for the job's request: ${errors}`);
    const answer = await handlers[name]().then((text) => `ok ${text}`, errorText);
    signal.throwIfAborted();
    const env = [`REQUEST=${name}`, `ANSWER=${oneLine(answer)}`];
    const told = await runScript({ container, script: ANSWER, env }, signal);
    if (told.code !== 0) throw new SwarmError(Code.ABORTED, `cannot answer the job: ${told.errors}`);
  }
}

/** Does as much as it can before the pause, and begins no pause that would be too short for the rest. */
export async function copyAtOneInstant(
  volume: Pick<WatchedVolume, 'copy' | 'copyPaused'>,
  limitMs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<CopiedChanges> {
  for (let pauses = 1; ; pauses++) {
    let expectedMs = Infinity;
    for (let count = 0; count < PREPARATIONS_MAX && expectedMs > Math.min(SHORT_PAUSE_MS, limitMs); count++) {
      expectedMs = Math.min(expectedMs, (await volume.copy(signal)).durationMs);
    }
    if (expectedMs > limitMs) {
      throw refusal(
        `the changing files need a pause of about ${seconds(expectedMs)}, and the limit is ${limitMs / 1_000} s`,
      );
    }
    try {
      const neededMs = pauses === PAUSES_MAX ? limitMs : Math.min(limitMs, 2 * (expectedMs + SHORT_PAUSE_MS));
      return await volume.copyPaused(neededMs, signal);
    } catch (error) {
      if (pauses === PAUSES_MAX) throw error;
    }
    await sleep(clock, BETWEEN_PAUSES_MS, signal);
  }
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(2)} s`;
}
