// Runs shell scripts in the containers of tasks, and connects the output of one with the input of another.
import type { Controller } from '../../../agent/exec/index.js';
import { create, TaskExecSchema } from '../../../api/index.js';
import { Code, errorText, Handoff, SwarmError, UsedBuffers } from '../../../base/index.js';
import type { TunnelPart } from '../../../rpc/index.js';

/** How much of the end of a script's error output is kept. It holds the script's notes, or explains its failure. */
const ERROR_CHARACTERS_MAX = 20_000;

/** The length of the exit code that follows the end mark. */
const CODE_DIGITS = 3;

const END_OF_INPUT: TunnelPart = { case: 'endOfInput', value: true };
const EMPTY_LINE: TunnelPart = { case: 'data', value: Buffer.from('\n') };

/** A script for `sh` in the container of a task. */
export interface ContainerScript {
  readonly container: Pick<Controller, 'access'>;
  readonly script: string;
  /** The script's variables, each as NAME=value. */
  readonly env?: readonly string[];
}

export interface ScriptResult {
  /** The exit code. Undefined if the script's end was not seen. */
  readonly code: number | undefined;
  readonly errors: string;
}

/** Runs a script that takes no input. Its output is dropped. */
export function runScript(script: ContainerScript, signal: AbortSignal): Promise<ScriptResult> {
  return exchange(script, undefined, async () => true, signal);
}

/**
 * Passes the output of one script to the input of another, no faster than the sink reads.
 * Two seconds after a command's end, the engine drops output that a slow reader has not yet taken. So the source prints
 * `mark` and its exit code, and keeps running until a line on its input confirms that they have arrived. It waits for a
 * line, not for the end of its input, because engines sometimes lose the end of an empty input. For the same reason,
 * the sink runs without any input if the source prints no data.
 * @param mark a text that the data are unlikely to contain.
 */
export async function pipeScripts(
  source: ContainerScript,
  sink: ContainerScript,
  mark: string,
  signal: AbortSignal,
): Promise<{ readonly source: ScriptResult; readonly sink: ScriptResult; readonly bytes: number }> {
  const toSource = new Handoff<TunnelPart>();
  const toSink = new Handoff<TunnelPart>();
  const script = `(${source.script}\n) </dev/null; printf '${mark}%0${CODE_DIGITS}d' $?; read -r _`;
  const used = new UsedBuffers();
  // The last bytes that have arrived are held back from the sink, because they may be the mark.
  let held = Buffer.alloc(0);
  let bytes = 0;
  let writing: Promise<ScriptResult> | undefined;
  const codeInMark = (): number | undefined =>
    held.toString('latin1', 0, mark.length) === mark ? Number(held.toString('latin1', mark.length)) : undefined;
  const pass = async (chunk: Uint8Array): Promise<boolean> => {
    const all = Buffer.concat([held, chunk]);
    const value = all.subarray(0, Math.max(0, all.length - mark.length - CODE_DIGITS));
    held = all.subarray(value.length);
    bytes += value.length;
    used.add(2 * chunk.length);
    if (held.length === mark.length + CODE_DIGITS && codeInMark() !== undefined) void toSource.put(EMPTY_LINE);
    if (value.length === 0) return true;
    writing ??= exchange(sink, toSink, async () => true, signal).catch((error: unknown) => ({
      code: undefined,
      errors: errorText(error),
    }));
    return toSink.put({ case: 'data', value });
  };
  const read = await exchange({ ...source, script }, toSource, pass, signal).finally(
    () => void toSink.put(END_OF_INPUT),
  );
  const written = await (writing ?? runScript(sink, signal));
  signal.throwIfAborted();
  return { source: { ...read, code: codeInMark() }, sink: written, bytes };
}

/**
 * Runs a script by exec. The script is passed in a variable, because it may contain a password, and the engine's events
 * show the command line of each exec.
 * @param take gets the output, and ends the exec by returning false.
 */
async function exchange(
  { container, script, env = [] }: ContainerScript,
  given: Handoff<TunnelPart> | undefined,
  take: (data: Uint8Array) => Promise<boolean>,
  signal: AbortSignal,
): Promise<ScriptResult> {
  const command = ['sh', '-c', 'eval "$SWARMKIT_SCRIPT"'];
  const input = given ?? new Handoff<TunnelPart>();
  const takesInput = given !== undefined;
  const value = create(TaskExecSchema, { command, env: [...env, `SWARMKIT_SCRIPT=${script}`], takesInput });
  let code: number | undefined;
  let errors = '';
  try {
    if (container.access === undefined) throw new SwarmError(Code.UNIMPLEMENTED, 'the task cannot run commands');
    for await (const part of container.access({ case: 'exec', value }, input, signal)) {
      if (part.case === 'exitCode') code = part.value;
      if (part.case === 'errorData')
        errors = (errors + Buffer.from(part.value).toString()).slice(-ERROR_CHARACTERS_MAX);
      if (part.case === 'data' && !(await take(part.value))) break;
    }
  } catch (error) {
    signal.throwIfAborted();
    errors += errorText(error);
  } finally {
    input.close();
  }
  return { code, errors: errors.trim() };
}
