import { spawn } from 'node:child_process';
import { once } from 'node:events';

import { Code, SwarmError } from '../../base/index.js';
import type { CredentialHelpers } from '../../features/logins/model/index.js';

/** Many times the longest token. */
const OUTPUT_LENGTH_MAX = 32 * 1024;

/** Runs credential helpers without a shell. Drops their standard error, where scripts trace their secrets. */
export class NodeCredentialHelpers implements CredentialHelpers {
  constructor(
    private readonly env: NodeJS.ProcessEnv = process.env,
    private readonly program = 'swarmd',
  ) {}

  async get(name: string, server: string, signal: AbortSignal): ReturnType<CredentialHelpers['get']> {
    // In a process group of its own, so that the children of a script end with it.
    const child = spawn(`docker-credential-${name}`, ['get'], {
      env: this.env,
      detached: true,
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    await once(child, 'spawn').catch(({ code }: NodeJS.ErrnoException) => {
      const text =
        code === 'ENOENT' ? `it or its interpreter is not in the PATH of ${this.program}` : `cannot be run (${code})`;
      throw new SwarmError(Code.FAILED_PRECONDITION, text);
    });
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      output += text;
      if (output.length <= OUTPUT_LENGTH_MAX) return;
      child.stdout.removeAllListeners('data');
      child.emit('error', new SwarmError(Code.RESOURCE_EXHAUSTED, `printed more than ${OUTPUT_LENGTH_MAX} characters`));
    });
    // A helper need not read its input.
    child.stdin.on('error', () => undefined).end(server);
    try {
      await once(child, 'close', { signal });
      return { exitCode: child.exitCode ?? -1, output };
    } catch (error) {
      child.stdout.removeAllListeners('data').destroy();
      killGroup(child.pid);
      throw error;
    }
  }
}

function killGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // It has ended by itself.
  }
}
