import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';

import { acceptingLosses, printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { EngineClient } from './engine-client.js';
import { cleanEnvironment, Program } from '../lab/program.js';
import { HEAVY, TimeLimit } from '../runner/time-limits.js';

export interface CommandResult {
  /** -1 if a signal ended it, for instance after the timeout. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CommandOptions {
  readonly timeoutMs?: number;
  readonly cwd?: string;
  readonly stdin?: string | Buffer;
  readonly env?: Readonly<Record<string, string>>;
}

const TERMINAL = fileURLToPath(new URL('terminal.py', import.meta.url));

/**
 * A Python pattern to wait for in the terminal, and the reaction: a text to type, or a new size as lines and columns.
 */
export type TerminalStep = readonly [string, string | readonly [number, number]];

/** The result of a command in a terminal. */
export interface TerminalResult {
  readonly code: number;
  readonly output: string;
  /** Steps that were not reached. */
  readonly left: readonly TerminalStep[];
}

/** Runs a command until it ends, or until the timeout. swarmctl accepts its losses as {@link acceptingLosses} says. */
export function runCommand(
  command: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  const run = (all: readonly string[]) => runOnce(command, all, options);
  if ([command, ...args].some((word) => word.endsWith('/swarmctl'))) return acceptingLosses(args, run, refusalIn);
  return args[0] === 'node' && args[1] === 'rm' ? removeNode(args, run) : run(args);
}

/** `docker node rm` has no flag for its losses, so they go into the node's label. */
async function removeNode(args: readonly string[], run: (args: readonly string[]) => Promise<CommandResult>) {
  const outcome = await run(args);
  const ids = printedIds(refusalIn(outcome) ?? '');
  if (ids === undefined) return outcome;
  await run(['node', 'update', '--label-add', `com.swarmkit.lose=${ids}`, args.at(-1) ?? '']);
  return run(args);
}

export function refusalIn({ code, stderr }: CommandResult): string | undefined {
  return code === 0 ? undefined : stderr;
}

async function runOnce(
  command: string,
  args: readonly string[],
  { timeoutMs, stdin, env = {}, cwd }: CommandOptions = {},
): Promise<CommandResult> {
  const limit = new TimeLimit(timeoutMs);
  const result = await new Promise<CommandResult>((resolve, reject) => {
    const child = spawn(command, args, {
      cwd,
      env: cleanEnvironment(env),
      timeout: limit.giveUpMs,
      killSignal: 'SIGKILL',
    });
    let stdout = '';
    let stderr = '';
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => (stdout += chunk));
    child.stderr.setEncoding('utf8').on('data', (chunk: string) => (stderr += chunk));
    child.on('error', reject);
    child.on('close', (code) => resolve({ code: code ?? -1, stdout, stderr }));
    // A command may end without reading its input, which closes the pipe.
    child.stdin.on('error', () => undefined);
    child.stdin.end(stdin);
  });
  // The output of a command that was killed tells more than its time.
  if (result.code !== -1) limit.check([command, ...args].join(' '));
  return result;
}

/** Maximum number of attempts to update a node, in case of conflicts. */
const ATTEMPTS_MAX = 5;

function isOvertaken([noun]: readonly string[], { code, stderr }: CommandResult): boolean {
  return noun === 'node' && code !== 0 && stderr.includes('update out of sequence');
}

/** A docker CLI that is connected to one engine. */
export class DockerCli {
  /** Direct access to the same engine. It needs a tenth of the CLI's processor time, so use it for polling. */
  readonly engine: EngineClient;
  readonly #path: string;
  readonly #env: Readonly<Record<string, string>>;

  constructor(path: string, socketPath: string, configDir: string, env: Readonly<Record<string, string>> = {}) {
    this.engine = new EngineClient(socketPath);
    this.#path = path;
    this.#env = { ...env, DOCKER_HOST: `unix://${socketPath}`, DOCKER_CONFIG: configDir };
  }

  /** Runs a command. Accepts any exit code. */
  run(args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    return runCommand(this.#path, args, { ...options, env: { ...this.#env, ...options.env } });
  }

  /** Runs a command that must succeed. Returns its trimmed standard output. */
  async ok(args: readonly string[], options: CommandOptions = {}): Promise<string> {
    let result = await this.run(args, options);
    // The CLI reads a node and then updates it. The managers may change the node in between, also in Docker.
    for (let attempt = 1; attempt < ATTEMPTS_MAX && isOvertaken(args, result); attempt++) {
      result = await this.run(args, options);
    }
    const { code, stdout, stderr } = result;
    if (code !== 0) throw new Error(`docker ${args.join(' ')}: exit code ${code}\n${stderr}${stdout}`);
    return stdout.trim();
  }

  /** Runs a command that must fail with exit code 1. Returns its trimmed standard error. */
  async refused(args: readonly string[], options: CommandOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.run(args, options);
    if (code !== 1) throw new Error(`docker ${args.join(' ')}: exit code ${code} instead of 1\n${stderr}${stdout}`);
    return stderr.trim();
  }

  /** Runs a command that must succeed. Returns the non-empty lines of its output. */
  async lines(args: readonly string[], options: CommandOptions = {}): Promise<readonly string[]> {
    return (await this.ok(args, options)).split('\n').filter((line) => line !== '');
  }

  /** Runs a command with `--format '{{json .}}'`. Returns the parsed output. */
  async json<T>(args: readonly string[], options: CommandOptions = {}): Promise<T> {
    return JSON.parse(await this.ok(args, options)) as T;
  }

  /** Runs a command in a terminal and types input. */
  async terminal(args: readonly string[], steps: readonly TerminalStep[]): Promise<TerminalResult> {
    const given = JSON.stringify({ command: [this.#path, ...args], steps });
    const { code, stdout, stderr } = await runCommand('python3', [TERMINAL, given], { env: this.#env, ...HEAVY });
    if (code !== 0) throw new Error(`docker ${args.join(' ')} in a terminal: ${stderr}${stdout}`);
    return JSON.parse(stdout) as TerminalResult;
  }

  /** A command in the background. The caller starts and stops it. */
  background(name: string, args: readonly string[]): Program {
    return new Program({ name, command: this.#path, args, env: this.#env });
  }
}

/** Splits a command line without quotes. */
export function words(text: string): readonly string[] {
  return text.split(/\s+/).filter((word) => word !== '');
}
