import { existsSync, mkdirSync, writeFileSync } from 'node:fs';

import { viewFrom } from '../installation/machines.js';
import type { Lab } from '../lab/lab.js';
import type { NetworkNamespace } from '../lab/network.js';
import { Program } from '../lab/program.js';
import { waitFor } from '../lab/wait.js';
import { runCommand } from '../engines/docker-cli.js';
import { FIREWALLS } from '../runner/requirements.js';
import { HEAVY } from '../runner/time-limits.js';

const BUS_SOCKET = '/run/dbus/system_bus_socket';
const BUS_CONFIG = `<busconfig><type>system</type><listen>unix:path=${BUS_SOCKET}</listen><auth>EXTERNAL</auth>
<policy context="default"><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>`;

/** Debian's ufw and firewalld for one network namespace. They have a root directory and a system bus of their own. */
export class Firewalls {
  private constructor(
    private readonly lab: Lab,
    private readonly root: string,
    private readonly namespace: NetworkNamespace,
  ) {}

  static async mount(lab: Lab, namespace: NetworkNamespace): Promise<Firewalls> {
    const [root, upper, work] = [lab.makeDirectory('r'), lab.makeDirectory(), lab.makeDirectory()];
    await viewFrom(namespace.name).run(`
      mount -t overlay -o lowerdir=${FIREWALLS},upperdir=${upper},workdir=${work} overlay ${root}
      mount -t proc proc ${root}/proc`);
    return new Firewalls(lab, root, namespace);
  }

  /** With these variables, an engine finds this firewalld. */
  get engineEnv(): Readonly<Record<string, string>> {
    return { DBUS_SYSTEM_BUS_ADDRESS: `unix:path=${this.root}${BUS_SOCKET}` };
  }

  /** Runs a script with `ufw` or `firewall-cmd`. It must succeed. */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await runCommand('nsenter', this.#inside('sh', '-ec', script), HEAVY);
    if (code !== 0) throw new Error(`${script}: exit code ${code}: ${stdout}${stderr}`);
    return stdout;
  }

  async startFirewalld(): Promise<void> {
    mkdirSync(`${this.root}/run/dbus`, { recursive: true });
    writeFileSync(`${this.root}/bus.conf`, BUS_CONFIG);
    this.#start('dbus-daemon', '--config-file=/bus.conf');
    await waitFor('the system bus', () => existsSync(`${this.root}${BUS_SOCKET}`));
    this.#start('firewalld', '--nofork', '--nopid', '--log-target=console');
    await waitFor('firewalld to run', () => this.run('firewall-cmd --state'), HEAVY);
  }

  #start(name: string, ...args: readonly string[]): void {
    this.lab.keepKilled(new Program({ name, command: 'nsenter', args: this.#inside(name, ...args) })).start();
  }

  #inside(...command: readonly string[]): readonly string[] {
    const clean = ['/usr/bin/env', '-i', 'PATH=/usr/sbin:/usr/bin'];
    return [`--net=/run/netns/${this.namespace.name}`, 'chroot', this.root, ...clean, ...command];
  }
}
