// The node's side of a backup's pause. The script asks by creating a file in its container, and the node answers with
// another file. The requests are `watch` (record changes to the volume from now on), `meet` (wait for the runs of the
// partner volumes), `copy` (copy the changed files in a pause), `keep` (the same, but only if a partner has changed),
// and `end`.
import type { Controller, VolumeChanges, WatchedVolume, WatchRequest } from '../../../agent/exec/index.js';
import {
  Code,
  counted,
  errorText,
  humanSize,
  listOf,
  oneLine,
  refusal,
  SwarmError,
  type Clock,
} from '../../../base/index.js';
import { PARTIAL_SUFFIX } from '../model/backup-failures.js';
import { PIPE_DIRECTORY } from '../model/pipe.js';
import { runScript } from './container-script.js';
import { copyAtOneInstant, seconds } from './one-instant.js';
import type { PauseParticipation, SharedInstant, SharedPauses } from './shared-pauses.js';

/** The exit codes of `AWAIT`, for the requests of scripts/parts/changes.sh. */
const REQUESTS = { watch: 70, copy: 71, end: 72, meet: 73, keep: 74 };

/** The shell script that waits for the next request, and exits with that request's code. */
const AWAIT = `until cd ${PIPE_DIRECTORY} 2>/dev/null; do sleep 0.2; done
until [ -e end ]; do
  [ ! -e watch ] || [ -e watch.answer ] || exit ${REQUESTS.watch}
  [ ! -e copy ] || [ -e copy.answer ] || exit ${REQUESTS.copy}
  [ ! -e meet ] || [ -e meet.answer ] || exit ${REQUESTS.meet}
  [ ! -e keep ] || [ -e keep.answer ] || exit ${REQUESTS.keep}
  sleep 0.2
done
exit ${REQUESTS.end}`;

const ANSWER = `cd ${PIPE_DIRECTORY} && printf %s "$TOGETHER" >together && printf %s "$PARTNERS" >partners &&
printf %s "$ANSWER" >answer && mv answer "$REQUEST.answer"`;

export interface PauseDeps {
  /** The controller of the task with restic. */
  readonly job: Pick<Controller, 'access'>;
  readonly changes: VolumeChanges;
  readonly request: WatchRequest;
  readonly clock: Clock;
  readonly taskId: string;
  readonly partners: readonly string[];
  readonly pauses: SharedPauses;
}

/** Answers the requests of the job's script until the script says `end`. After an error, the caller calls it again. */
export async function servePause(deps: PauseDeps, signal: AbortSignal): Promise<void> {
  const { job: container, changes, request, clock, taskId, partners, pauses } = deps;
  using stack = new DisposableStack();
  let volume: WatchedVolume | undefined;
  let participation: PauseParticipation | undefined;
  let shared: SharedInstant | undefined;
  const watching = (): WatchedVolume => {
    if (volume === undefined) throw refusal("the node's swarmd or engine has restarted meanwhile");
    return volume;
  };
  const capture = async (hasChanged: boolean): Promise<string> => {
    using watched = watching();
    shared = await participation?.capture(hasChanged, signal);
    if (shared?.copied === undefined && !hasChanged) return 'unchanged';
    const { files, bytes, durationMs } =
      shared?.copied ?? (await copyAtOneInstant(watched, request.limitMs, clock, signal));
    await watched.listUnchanged(`unchanged${PARTIAL_SUFFIX}`, signal);
    return `its containers were paused for ${seconds(durationMs)}, to copy ${counted(files, 'changing file')} (${humanSize(BigInt(bytes))})`;
  };
  const handlers = {
    watch: async () => (volume = stack.use(await changes.watch(request, signal))).rootInode,
    meet: async () => {
      participation = stack.use(await pauses.meet({ ...request, taskId, partners, watched: watching() }, signal));
      return participation === undefined ? 'alone' : 'together';
    },
    copy: () => capture(true),
    keep: () => capture(false),
  };
  for (;;) {
    const { code, errors } = await runScript({ container, script: AWAIT }, signal);
    if (code === REQUESTS.end) return pauses.leave(taskId);
    const name = (['watch', 'meet', 'copy', 'keep'] as const).find((candidate) => REQUESTS[candidate] === code);
    if (name === undefined) throw new SwarmError(Code.ABORTED, `cannot wait for the job's request: ${errors}`);
    const answer = await handlers[name]().then((text) => `ok ${text}`, errorText);
    signal.throwIfAborted();
    if (volume === undefined) pauses.leave(taskId);
    const env = [
      `REQUEST=${name}`,
      `ANSWER=${oneLine(answer)}`,
      `TOGETHER=${shared?.id ?? ''}`,
      `PARTNERS=${partnerLines(partners, shared)}`,
    ];
    const answered = await runScript({ container, script: ANSWER, env }, signal);
    if (answered.code !== 0) throw new SwarmError(Code.ABORTED, `cannot answer the job: ${answered.errors}`);
  }
}

/** The lines for the end of the job's log that say which partners were captured at the same instant. */
function partnerLines(partners: readonly string[], shared: SharedInstant | undefined): string {
  const joined = partners.filter((partner) => shared?.volumes.includes(partner));
  const apart = partners.filter((partner) => !joined.includes(partner));
  const level = shared?.error ? 'warning' : 'note';
  const why = shared?.error || 'no such backup was ready for the same pause';
  return [
    joined.length > 0 ? `note: its files show the same instant as those of ${listOf(joined, Infinity)}\n` : '',
    apart.length > 0 ? `${level}: it was not captured together with ${listOf(apart, Infinity)}: ${oneLine(why)}\n` : '',
  ].join('');
}
