import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { busyboxTar } from '../images/busybox-image.js';
import { runCommand, words, type CommandResult } from '../engines/docker-cli.js';
import { EngineClient } from '../engines/engine-client.js';
import { DOCKERD, dockerdPath, hasNewestEngine, NEWEST_ENGINE } from '../engines/engine-programs.js';
import { quickToStart } from '../runner/fixed-address.js';
import type { Lab } from '../lab/lab.js';
import { NODE, ROOT } from './package.js';
import { Program } from '../lab/program.js';
import { CLIS } from '../runner/requirements.js';
import { cgroupParent } from '../runner/scratch.js';
import { waitFor } from '../lab/wait.js';

const SCRIPT = fileURLToPath(new URL('systemd-machine.sh', import.meta.url));
const SPACES = words('--mount --uts --ipc --net --pid --cgroup --root --wdns=/');
const ENVIRONMENT = words('env -i HOME=/root GOGC=400 COLUMNS=10000');
const PATH = `PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:${process.env['PATH']}`;
/** `npm pack` builds the package, which takes minutes on a busy machine. */
const LONG_WAIT = { timeoutMs: 500_000 };
const REGISTRY_PORT = 4873;

const ENGINE_PROGRAMS = [
  DOCKERD,
  '/usr/sbin/runc',
  '/usr/sbin/docker-proxy',
  '/usr/bin/containerd',
  '/usr/bin/containerd-shim-runc-v2',
];
const ENGINE_UNITS = ['docker.service', 'docker.socket'].map((unit) => `/lib/systemd/system/${unit}`);

/** A container with systemd and Docker. It has a copy of this checkout, and a network without a way out. */
export class SystemdMachine {
  readonly #directory: string;
  #program: Program | undefined;
  #systemd = '';
  #boots = 0;

  constructor(
    private readonly lab: Lab,
    readonly address = '198.51.100.2',
  ) {
    this.#directory = lab.makeDirectory('m');
  }

  async boot(): Promise<void> {
    const group = `${cgroupParent(this.#directory)}-${++this.#boots}`;
    const args = [this.#directory, group, this.address, ROOT, ...dockerFiles()];
    const program = this.lab.keepKilled(new Program({ name: 'machine', command: SCRIPT, args }));
    this.#program = program;
    program.start();
    this.#systemd = await waitFor('systemd', () => {
      if (!program.isRunning) throw new Error(program.output);
      const child = readFileSync(`/proc/${program.pid}/task/${program.pid}/children`, 'utf8').trim();
      return readFileSync(`/proc/${child}/comm`, 'utf8') === 'systemd\n' && child;
    });
    await this.until('systemctl is-active multi-user.target');
  }

  async reboot(): Promise<void> {
    await this.run('systemctl start --no-block reboot.target');
    await this.#program?.end(LONG_WAIT.timeoutMs);
    await this.boot();
  }

  async cutPower(): Promise<void> {
    process.kill(Number(this.#systemd), 'SIGKILL');
    await this.#program?.end(LONG_WAIT.timeoutMs);
  }

  /** Its network namespace, until the next boot. */
  get network(): string {
    return `/proc/${this.#systemd}/ns/net`;
  }

  /** Provides `sudo`, and starts the unit `registry` with the packages that ours depends on. */
  async prepareInstall(): Promise<void> {
    await this.write('/root/.npmrc', `registry=http://127.0.0.1:${REGISTRY_PORT}\nprefix=/usr/local\naudit=false\n`);
    // The test is root already.
    await this.write('/usr/local/bin/sudo', '#!/bin/sh\nexec "$@"\n');
    await this.ok('chmod +x /usr/local/bin/sudo');
    const packages = `${ROOT}node_modules/@bufbuild/protobuf ${ROOT}node_modules/node-linux-*`;
    await this.ok(`systemd-run --unit registry ${NODE} ${ROOT}test/machine/registry.mjs ${REGISTRY_PORT} ${packages}`);
    await this.until(`busybox wget -qO- http://127.0.0.1:${REGISTRY_PORT}/@bufbuild/protobuf`);
  }

  /** Where a file of the machine is seen from outside. */
  path(inside: string): string {
    return `/proc/${this.#systemd}/root${inside}`;
  }

  /** Runs a shell script in the machine. */
  run(script: string, stdin: string | Buffer = ''): Promise<CommandResult> {
    const args = ['--target', this.#systemd, ...SPACES, ...ENVIRONMENT, PATH, 'sh', '-ec', script];
    return runCommand('nsenter', args, { ...LONG_WAIT, stdin });
  }

  async ok(script: string, stdin?: string | Buffer): Promise<string> {
    const { code, stdout, stderr } = await this.run(script, stdin);
    if (code !== 0) throw new Error(`${script}: exit code ${code}\n${stderr}${stdout}`);
    return stdout.trim();
  }

  /** Repeats the script until it succeeds. */
  until(script: string): Promise<string> {
    return waitFor(script, () => this.ok(script), { timeoutMs: 90_000 });
  }

  async write(path: string, text: string): Promise<void> {
    await this.ok(`mkdir -p "$(dirname ${path})"; cat >${path}`, text);
  }

  /** Makes an image of busybox that answers "hello" at port 80. */
  async importImage(name: string): Promise<void> {
    const command = 'trap exit TERM; echo hello >/www/index.html; httpd -f -h /www & wait';
    await this.ok(`docker import --change 'CMD ${command}' - ${name}`, readFileSync(await busyboxTar()));
  }

  /** The answer to a request through the socket that the container has at /docker.sock. */
  async askFrom(container: string, path: string): Promise<string> {
    const pid = await this.ok(`docker inspect --format '{{.State.Pid}}' ${container}`);
    return (await new EngineClient(this.path(`/proc/${pid}/root/docker.sock`)).request('GET', path, LONG_WAIT)).text;
  }

  /** Its process id, or nothing. */
  networkProcess(): Promise<string> {
    return this.ok('grep -ls ^swarmd-network /proc/[0-9]*/comm | cut -d / -f 3');
  }

  async showJournal(): Promise<void> {
    process.stderr.write((await this.run('journalctl --lines 120 --output short-monotonic | cut -c -300')).stdout);
  }
}

/** Starts a bridge in a network namespace of its own. The result connects a machine to it, until its next boot. */
export async function startSwitch(lab: Lab): Promise<(machine: SystemdMachine) => Promise<void>> {
  const args = ['--net', 'sh', '-ec', 'ip link add switch up type bridge; echo ready; exec sleep infinity'];
  const program = lab.keepKilled(new Program({ name: 'switch', command: 'unshare', args }));
  program.start();
  await waitFor('the switch', () => program.output.includes('ready'));
  let ports = 0;
  return async ({ network }) => {
    const script = `nsenter --net=${network} ip link set cable netns ${program.pid}
      nsenter --net --target ${program.pid} ip link set cable name port${++ports} master switch up`;
    const { code, stderr } = await runCommand('sh', ['-ec', script]);
    if (code !== 0) throw new Error(`cannot connect a machine: ${stderr}`);
  };
}

/** Files and their places: the newest engine with its units, else this machine's. */
function dockerFiles(): readonly string[] {
  const files = new Map([DOCKERD, ...CLIS].map((place) => [place, quickToStart(place)]));
  if (hasNewestEngine()) {
    for (const place of ENGINE_PROGRAMS) files.set(place, join(dirname(dockerdPath('newest')), basename(place)));
    for (const place of ENGINE_UNITS) files.set(place, NEWEST_ENGINE + place);
  }
  return [...files].flatMap(([place, file]) => (existsSync(place) ? [file, place] : []));
}
