import { appendFile, readFile, symlink, writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { runCommand, type CommandResult } from '../support/engines/docker-cli.js';
import type { Lab } from '../support/lab/lab.js';
import { ROOT } from '../support/installation/package.js';
import { NEWEST_CLI, NEWEST_PLUGINS } from '../support/runner/requirements.js';
import { waitFor } from '../support/lab/wait.js';

/** The timeout of one step under emulation. */
export const SLOW = { timeoutMs: 600_000 };
const PAUSE_MS = 5_000;

/** Repeats an attempt until it succeeds. It pauses in between, because each takes the servers' processor time. */
export async function withRetries<T>(what: string, attempt: () => Promise<T>): Promise<T> {
  const pauseAndThrow = async (error: unknown): Promise<never> => {
    await delay(PAUSE_MS);
    throw error;
  };
  const [result] = await waitFor(what, async () => [await attempt().catch(pauseAndThrow)] as const, SLOW);
  return result;
}

/**
 * The user's computer: a folder with a key, settings of ssh and docker, and the files to deploy. Like a Mac, it
 * has no /proc.
 */
export class Workstation {
  private constructor(
    readonly home: string,
    readonly publicKey: string,
  ) {}

  static async create(lab: Lab): Promise<Workstation> {
    const home = lab.makeDirectory('w');
    await runCommand('ssh-keygen', ['-q', '-N', '', '-t', 'ed25519', '-f', `${home}/id`]);
    const settings = [
      `IdentityFile ${home}/id`,
      `UserKnownHostsFile ${home}/known_hosts`,
      'StrictHostKeyChecking accept-new',
      'LogLevel ERROR',
      // A login takes an emulated server some seconds.
      `ControlMaster auto\nControlPath ${home}/%n\nControlPersist 10m`,
      'ServerAliveInterval 15',
    ];
    await writeFile(`${home}/ssh_config`, `${settings.join('\n')}\n`);
    await writeFile(`${home}/ssh`, `#!/bin/sh\nexec /usr/bin/ssh -F ${home}/ssh_config "$@"\n`, { mode: 0o755 });
    await symlink(NEWEST_CLI, `${home}/docker`);
    await symlink(NEWEST_PLUGINS, `${home}/cli-plugins`);
    return new Workstation(home, await readFile(`${home}/id.pub`, 'utf8'));
  }

  get ssh(): string {
    return `${this.home}/ssh`;
  }

  addHost(name: string, address: string): Promise<void> {
    return appendFile(`${this.home}/ssh_config`, `Host ${name}\nHostName ${address}\n`);
  }

  /** Runs a shell script in its folder. `swarmctl` and `docker` use the context `prod`. */
  run(script: string): Promise<CommandResult> {
    const { home } = this;
    const contexts = { SWARM_CONTEXT: 'prod', DOCKER_CONTEXT: 'prod', DOCKER_CONFIG: home };
    const env = { PATH: `${home}:${ROOT}bin:${process.env['PATH']}`, HOME: home, COLUMNS: '10000', ...contexts };
    return runCommand(`${ROOT}test/support/runner/without-linux.sh`, ['sh', '-ec', script], {
      cwd: home,
      env,
      ...SLOW,
    });
  }

  /** Returns all that the script has printed. */
  async ok(script: string): Promise<string> {
    const { code, stdout } = await this.run(`exec 2>&1; ${script}`);
    if (code !== 0) throw new Error(`${script}: exit code ${code}\n${stdout}`);
    return stdout.trim();
  }
}
