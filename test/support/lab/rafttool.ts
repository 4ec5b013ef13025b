import { fileURLToPath } from 'node:url';

import { runCommand } from '../engines/docker-cli.js';

const RAFTTOOL = fileURLToPath(new URL('../../../bin/swarm-rafttool', import.meta.url));

/** Output of swarm-rafttool for a stopped manager: one JSON value per line. */
export async function dump(stateDir: string, ...args: readonly string[]): Promise<readonly unknown[]> {
  const { code, stdout, stderr } = await runCommand(RAFTTOOL, ['--state-dir', stateDir, ...args]);
  if (code !== 0) throw new Error(`swarm-rafttool ${args.join(' ')}: exit code ${code}\n${stderr}`);
  return parsedLines(stdout);
}

/** Like {@link dump}, but in this process, as a new one starts slowly. One call at a time. */
export async function dumpInside(stateDir: string, ...args: readonly string[]): Promise<readonly unknown[]> {
  // Import on demand, as loading takes time.
  const { program, terminal } = await import('../../../src/cli/rafttool/program.js');
  let stdout = '';
  terminal.write = async (text) => void (stdout += String(text));
  await program.parseAsync(['--state-dir', stateDir, ...args], { from: 'user' });
  return parsedLines(stdout);
}

function parsedLines(output: string): readonly unknown[] {
  return output
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as unknown);
}
