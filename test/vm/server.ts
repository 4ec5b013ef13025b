import { readFile } from 'node:fs/promises';

import { commandLine } from '../../src/base/index.js';
import { runCommand, words, type CommandResult } from '../support/engines/docker-cli.js';
import type { Lab } from '../support/lab/lab.js';
import type { TestNetwork } from '../support/lab/network.js';
import { Program } from '../support/lab/program.js';
import type { ImageFiles } from '../support/images/programs-image.js';
import { SITE_IMAGE } from '../support/proxy/proxy-lab.js';
import { DEBIAN_13, QEMU, QEMU_ARM } from '../support/runner/requirements.js';
import { withRetries, SLOW, type Workstation } from './workstation.js';

const EMULATORS = {
  amd64: { command: QEMU, machine: words('-cpu Westmere'), console: 'ttyS0' },
  arm64: { command: QEMU_ARM, machine: words('-machine virt -cpu cortex-a76'), console: 'ttyAMA0' },
} as const;

const MACHINE = words('-accel tcg -smp 1 -m 3G -nodefaults -display none -serial stdio -device virtio-rng-pci');
/** With `norandmaps`, QEMU translates a program once, and not at each start. */
const KERNEL_OPTIONS = 'rw quiet norandmaps mitigations=off init_on_alloc=0';

/** Makes an image for the machine's own architecture. */
const IMPORT_BUSYBOX = `cd "$(mktemp -d)"; mkdir bin tmp; cp /usr/bin/busybox bin
for name in sh cat head httpd md5sum mkdir chmod nc nslookup sleep uname wget; do ln -s busybox bin/$name; done
tar -c . | docker import - ${SITE_IMAGE}`;

/** An emulated server with Debian 13 and Docker, on the real clock. Its disk lasts through reboots, until the lab ends. */
export class Server {
  private constructor(
    readonly name: string,
    readonly address: string,
    /** The tap device through which all its traffic passes. */
    readonly device: string,
    private readonly emulator: Program,
    private readonly workstation: Workstation,
  ) {}

  static async boot(
    name: string,
    architecture: keyof typeof EMULATORS,
    { lab, lan, workstation }: { readonly lab: Lab; readonly lan: TestNetwork; readonly workstation: Workstation },
  ): Promise<Server> {
    const [{ device, address }, { command, machine, console }] = [await lan.tap(), EMULATORS[architecture]];
    const image = `${DEBIAN_13}-${architecture}`;
    // The gateway leads nowhere.
    const network = `[Match]\nDriver=virtio_net\n[Network]\nAddress=${address}/24\nGateway=${lan.address}\nIPv6AcceptRA=no\n`;
    const options = [
      `${KERNEL_OPTIONS} console=${console} systemd.hostname=${name}`,
      credential('network.network.50-lan', network),
      credential('ssh.authorized_keys.root', workstation.publicKey),
    ];
    const mac = `52:54:00:00:00:${address.split('.').at(-1)?.padStart(2, '0')}`;
    const args = [
      [...machine, ...MACHINE, '-kernel', `${image}/vmlinuz`, '-initrd', `${image}/initrd`],
      ['-append', options.join(' '), '-drive', `file=${image}/root.img,format=raw,if=virtio,snapshot=on`],
      words(`-netdev tap,id=lan,ifname=${device},script=no -device virtio-net-pci,netdev=lan,mac=${mac},romfile=`),
    ].flat();
    const emulator = lab.keepKilled(new Program({ name, command, args, env: { TMPDIR: lab.makeDirectory() } }));
    emulator.start();
    await workstation.addHost(name, address);
    const server = new Server(name, address, device, emulator, workstation);
    await server.until('systemctl is-active docker');
    await server.ok(IMPORT_BUSYBOX);
    return server;
  }

  get isRunning(): boolean {
    return this.emulator.isRunning;
  }

  /** Runs a shell script as root. */
  run(script: string, stdin: string | Buffer = ''): Promise<CommandResult> {
    return runCommand(this.workstation.ssh, [`root@${this.name}`, `set -e; ${script}`], { ...SLOW, stdin });
  }

  async ok(script: string, stdin?: string | Buffer): Promise<string> {
    const { code, stdout, stderr } = await this.run(script, stdin);
    if (code !== 0) throw new Error(`${this.name}: ${script}: exit code ${code}\n${stderr}${stdout}`);
    return stdout.trim();
  }

  /** Repeats the script until it succeeds. */
  async until(script: string): Promise<string> {
    const output = await withRetries(`${this.name}: ${script}`, async () => this.isRunning && (await this.ok(script)));
    if (output === false) throw new Error(`${this.name} has ended: ${this.emulator.output}`);
    return output;
  }

  async importImage(name: string, { tar, flags }: ImageFiles): Promise<void> {
    await this.ok(commandLine(['docker', 'import', ...flags, '-', name]), await readFile(tar));
  }

  async reboot(): Promise<void> {
    const bootId = 'cat /proc/sys/kernel/random/boot_id';
    const before = await this.ok(bootId);
    await this.run('systemctl reboot');
    await this.until(`[ "$(${bootId})" != ${before} ]`);
  }

  async powerOff(): Promise<void> {
    await this.run('systemctl poweroff');
    await this.emulator.end(SLOW.timeoutMs);
  }

  async showJournal(): Promise<void> {
    const { stdout } = await this.run('journalctl --lines 100 --output short-monotonic | cut -c -400');
    process.stderr.write(`--- journal of ${this.name} ---\n${stdout}`);
  }
}

/** A kernel option from which systemd makes a file at the boot. Source: systemd.system-credentials(7). */
function credential(name: string, text: string): string {
  return `systemd.set_credential_binary=${name}:${Buffer.from(text).toString('base64')}`;
}
