import { runCommand } from '../engines/docker-cli.js';

/** Enough for a build on a busy machine. */
const TIMEOUT_MS = 300_000;

/** Runs a script that must succeed, with the values as variables. Returns its standard output. */
export async function shell(script: string, env: Readonly<Record<string, string>>): Promise<string> {
  const options = { env, timeoutMs: TIMEOUT_MS };
  const { code, stdout, stderr } = await runCommand('bash', ['--norc', '-euo', 'pipefail', '-c', script], options);
  if (code !== 0) throw new Error(`${script}\nended with exit code ${code}: ${stderr}${stdout}`);
  return stdout;
}
