import { acceptingLosses } from '../../../src/cli/swarmctl/losses.test-helper.js';
import type { World } from '../../../src/cli/swarmctl/program.js';
import { refusalIn, runCommand, type CommandOptions, type CommandResult } from '../engines/docker-cli.js';
import { REPOSITORY } from '../runner/repository.js';
import type { Swarmd } from './swarmd.js';

export const SWARMCTL = `${REPOSITORY}/bin/swarmctl`;

/** Generous timeout, because the machine may be busy. */
const TIMEOUT_MS = 120_000;

/** Runs a swarmctl command that must succeed. Returns its standard output. */
export async function swarmctl(
  { controlSocket }: Pick<Swarmd, 'controlSocket'>,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  const { code, stdout, stderr } = await runCommand(SWARMCTL, ['--socket', controlSocket, ...args], {
    timeoutMs: TIMEOUT_MS,
    ...options,
  });
  if (code !== 0) throw new Error(`swarmctl ${args.join(' ')}: exit code ${code}\n${stderr}`);
  return stdout;
}

/** Made once, because each adds listeners to this process's output. */
let world: World | undefined;

/** Runs a swarmctl command in this process. Use it for polling and repeated commands, as a new process starts slowly. */
export function swarmctlInside(args: readonly string[]): Promise<CommandResult> {
  return acceptingLosses(args, runInside, refusalIn);
}

async function runInside(args: readonly string[]): Promise<CommandResult> {
  // Import on demand, as loading takes time.
  const [{ runSwarmctl }, { processWorld }, { FakeTerminal, UNWRAPPED }] = await Promise.all([
    import('../../../src/cli/swarmctl/commands.js'),
    import('../../../src/cli/swarmctl/process-world.js'),
    import('../../../src/cli/swarmctl/terminal.test-helper.js'),
  ]);
  const terminal = new FakeTerminal();
  const { signal } = new AbortController();
  world ??= processWorld(signal);
  const code = await runSwarmctl(args, {
    ...world,
    signal,
    terminal,
    environment: { ...world.environment, ...UNWRAPPED },
  });
  return { code, stdout: terminal.out, stderr: terminal.err };
}
