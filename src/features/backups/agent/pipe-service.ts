// The node's side of a dump, a load or a trial start. It passes the data between restic's container and the database's,
// and then writes the result, or verdict, into a file for the backup script.
import type { Controller } from '../../../agent/exec/index.js';
import type { BackupPipe, Task } from '../../../api/index.js';
import { Code, errorText, SwarmError } from '../../../base/index.js';
import { NO_SERVER, notesIn, PIPE_DIRECTORY } from '../model/pipe.js';
import { pipeScripts, runScript, type ScriptResult } from './container-script.js';
import type { ScratchServer } from './scratch-server.js';

/**
 * The exit codes of `AWAIT`. `open`: the named pipe waits for an agent. `taken`: an agent has opened it. `judged`: the
 * file `verdict`, which tells the script the result, is written. This state is kept in files in the job's container, so
 * it outlasts a restart of the agent.
 */
const STATES = { open: 70, taken: 71, judged: 72 };

const AWAIT = `until [ -p ${PIPE_DIRECTORY}/data ]; do sleep 0.2; done; cd ${PIPE_DIRECTORY}
[ ! -e verdict ] || exit ${STATES.judged}; [ ! -e taken ] || exit ${STATES.taken}; exit ${STATES.open}`;

const QUOTED_CHARACTERS_MAX = 1_500;

/** The prefix of each script that opens the named pipe. `mkdir` acts as a lock, so only the first script succeeds. */
const TAKE = `cd ${PIPE_DIRECTORY} && mkdir taken &&`;

const WRITE_VERDICT = `cd ${PIPE_DIRECTORY} && printf %s "$NOTES" >notes && printf %s "$VERDICT" >new && mv new verdict`;

const NOT_PERMITTED =
  "the database's task has a spec for which the job's author has no permission: back up again when its update has ended";

/** A task of this node, with its controller if it has one. */
export interface LocalTask {
  readonly task: Task;
  readonly controller: Controller | undefined;
}

/** The containers between which a dump is passed. */
export interface PipeEnds {
  /** The controller of the task with restic. */
  readonly job: Controller;
  readonly taskId: string;
  readonly pipe: BackupPipe;
  /** The scratch server of a load or a trial start. Undefined for a dump. */
  readonly scratch: ScratchServer | undefined;
  /** For a dump: finds the task of the database's service that runs on this node. */
  readonly serving: (serviceId: string) => LocalTask | undefined;
}

/**
 * Waits until the job's script is ready, passes the dump, and writes the result to the file `verdict` for the script.
 * After an error, the caller calls it again.
 */
export async function servePipe(ends: PipeEnds, signal: AbortSignal): Promise<void> {
  const { job, scratch } = ends;
  const state = await runScript({ container: job, script: AWAIT }, signal);
  if (state.code === STATES.judged) return;
  if (state.code !== STATES.open && state.code !== STATES.taken) throw failure('the wait for restic', state);
  let verdict = 'ok';
  let notes = '';
  try {
    if (state.code === STATES.taken)
      throw new SwarmError(Code.ABORTED, "the node's swarmd or engine has restarted meanwhile");
    const errorOutput = await (scratch === undefined ? dump(ends, signal) : load(ends, scratch, signal));
    notes = notesIn(errorOutput)
      .map((line) => `${line}\n`)
      .join('');
  } catch (error) {
    signal.throwIfAborted();
    verdict = errorText(error);
    await scratch?.remove(signal);
  }
  const env = [`VERDICT=${verdict}`, `NOTES=${notes}`].map((entry) => entry.replaceAll('\0', ''));
  const written = await runScript({ container: job, script: WRITE_VERDICT, env }, signal);
  if (written.code !== 0) throw failure('the verdict', written);
}

/** Passes a dump from the database to restic. Returns the error output of the database's script. */
async function dump({ job, taskId, pipe, serving }: PipeEnds, signal: AbortSignal): Promise<string> {
  const { server, specVersions } = pipe;
  const { task, controller: container } = (server.case === 'serviceId' ? serving(server.value) : undefined) ?? {};
  const isAllowed = specVersions.length === 0 || specVersions.includes(task?.specVersion?.index ?? 0n);
  if (container === undefined || !isAllowed) {
    await runScript({ container: job, script: `${TAKE} : >data` }, signal);
    throw new SwarmError(Code.ABORTED, container === undefined ? NO_SERVER : NOT_PERMITTED);
  }
  const toRestic = { container: job, script: `${TAKE} cat >data` };
  const { source, sink, bytes } = await pipeScripts(
    { container, script: pipe.script },
    toRestic,
    markOf(taskId),
    signal,
  );
  if (sink.code !== 0) throw failure('the way to restic', sink);
  if (source.code !== 0) throw failure('the dump', source);
  if (bytes === 0) throw new SwarmError(Code.ABORTED, 'the command has written nothing to its output');
  return source.errors;
}

/**
 * Passes a dump from restic to a scratch server. A trial start is a load without data. Returns the script's error
 * output.
 */
async function load({ job, taskId, pipe }: PipeEnds, scratch: ScratchServer, signal: AbortSignal): Promise<string> {
  if (pipe.script === '') {
    await runScript({ container: job, script: `${TAKE} :` }, signal);
    await scratch.staysUp(signal);
    return `note: a copy of service ${pipe.serviceName} has started on these files, and stays up`;
  }
  let errorOutput = '';
  const fromRestic = { container: job, script: `${TAKE} cat data` };
  await scratch.use(async (container, running) => {
    const { source, sink, bytes } = await pipeScripts(
      fromRestic,
      { container, script: pipe.script },
      markOf(taskId),
      running,
    );
    if (sink.code !== 0) throw failure(bytes === 0 ? 'its client' : 'the load', sink);
    if (source.code !== 0) throw failure('the way from restic', source);
    errorOutput = sink.errors;
  }, signal);
  if (pipe.restarts) await scratch.use(async () => undefined, signal);
  return errorOutput;
}

function markOf(taskId: string): string {
  return `swarmkit-end-${taskId}-`;
}

function failure(what: string, { code, errors }: ScriptResult): SwarmError {
  const how = code === undefined ? 'was cut off' : `ended with code ${code}`;
  return new SwarmError(
    Code.ABORTED,
    `${what} ${how}${errors === '' ? '' : `: ${errors.slice(-QUOTED_CHARACTERS_MAX)}`}`,
  );
}
