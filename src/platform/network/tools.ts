import { Code, isSwarmError, SECOND_MS, SwarmError } from '../../base/index.js';
import { Shells } from './shells.js';

export const TOOL_TIMEOUT_MS = 20 * SECOND_MS;

/** Where system tools are. */
export const DIRECTORIES = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];

/** Messages of the tools are always in English. */
export const TOOL_ENVIRONMENT = { PATH: DIRECTORIES.join(':'), LC_ALL: 'C' };

const SHELLS = new Shells({ env: TOOL_ENVIRONMENT, timeoutMs: TOOL_TIMEOUT_MS });

/** The Node.js of this process, even while an update has removed its file. */
export const OWN_NODE = `/proc/${process.pid}/exe`;

/** The path of a network namespace. Undefined: this machine's own. */
export type Namespace = string | undefined;

/** Runs a system tool and resolves to its output. Rejects with Internal and the first line of its error text. */
export async function runTool(namespace: Namespace, command: readonly string[], input = ''): Promise<string> {
  const { output, errors, end } = await SHELLS.run(inNamespace(namespace, command), input);
  if (end === 0) return output;
  const reason = errors.trim().split('\n')[0] || `ended with ${typeof end === 'number' ? `exit code ${end}` : end}`;
  throw new SwarmError(Code.INTERNAL, `${command[0]}: ${reason}`, { details: { errors } });
}

export function inNamespace(namespace: Namespace, command: readonly string[]): readonly string[] {
  return namespace === undefined ? command : ['nsenter', `--net=${namespace}`, ...command];
}

/** What the kernel says about something that is gone already. */
const GONE = /Cannot find device|No such (file|device|process)|Cannot assign requested address|Address not found/;

/**
 * Runs all these commands of `ip` or `bridge`, and then rejects with the first failure. It is no failure to add what
 * exists, or to delete what does not.
 */
export async function runBatch(namespace: Namespace, tool: 'ip' | 'bridge', lines: readonly string[]): Promise<void> {
  if (lines.length === 0) return;
  try {
    await runTool(namespace, [tool, '-force', '-batch', '-'], `${lines.join('\n')}\n`);
  } catch (error) {
    const errors = isSwarmError(error) ? String(error.details['errors']) : '';
    // After some errors the tools end at once, even with -force.
    if (!/Command failed -:\d+\n$/.test(errors)) throw error;
    checkBatch(tool, lines, errors, 1);
  }
}

/**
 * Throws the first failure in the error text of a batch, unless its command had nothing to do.
 * @param firstNumber the number that the tool has given to the first line.
 */
export function checkBatch(tool: string, lines: readonly string[], errors: string, firstNumber: number): void {
  for (const [, reason = '', number] of errors.matchAll(/([^]*?)Command failed -:(\d+)\n/g)) {
    // The rest of a line may hold a key.
    const line = lines[Number(number) - firstNumber] ?? '';
    const start = line.split(' ').slice(0, 3);
    const removes = start.includes('delete') || line.endsWith('nud failed');
    if (removes ? GONE.test(reason) : start.includes('add') && reason.includes('File exists')) continue;
    throw new SwarmError(Code.INTERNAL, `${tool} ${start.join(' ')}: ${reason.trim()}`);
  }
}

/** Runs all steps in order, and then rejects with the first failure. */
export async function runAll(steps: readonly (() => Promise<unknown>)[]): Promise<void> {
  const failures: unknown[] = [];
  for (const step of steps) await step().catch((error: unknown) => failures.push(error));
  if (failures.length > 0) throw failures[0];
}
