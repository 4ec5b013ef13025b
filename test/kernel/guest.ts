import { once } from 'node:events';
import { mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { connect, type ClientHttp2Session, type ClientHttp2Stream } from 'node:http2';
import { createServer, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream';
import { json } from 'node:stream/consumers';

import { runCommand, words, type CommandResult } from '../support/engines/docker-cli.js';
import type { Lab } from '../support/lab/lab.js';
import { Program } from '../support/lab/program.js';
import { KERNEL, QEMU } from '../support/runner/requirements.js';
import { runDirectory } from '../support/runner/scratch.js';

/** After this time the emulator is ended, and the remaining tests fail. */
const LIFETIME_SECONDS_MAX = 3_600;

const MACHINE = words('-accel tcg -cpu Westmere -smp 1 -m 3G -nodefaults -nic none -display none -no-reboot');
/**
 * The guest's clock advances by a nanosecond for each instruction, and as usual while it is idle. So the timeouts of
 * its programs hold, however slow the emulation is.
 */
const CLOCK = words('-icount shift=0,sleep=on');
/** With `norandmaps`, QEMU translates a program once, and not at each start. */
const KERNEL_OPTIONS = 'console=ttyS0 quiet panic=-1 norandmaps mitigations=off init_on_alloc=0 apparmor=0';

/** Adds busybox, the first process and the modules that it loads to the directory, and packs it. */
const PACK = `
cd "$0"
mkdir bin etc
cp /bin/busybox bin
cp /etc/protocols etc
cp "$1" init
modules="lib/modules/$(ls ${KERNEL}/lib/modules)"
mkdir -p "$modules"
cd "${KERNEL}/$modules"
needed="$(grep -E '/(virtio_pci|virtio_console|9pnet_virtio|9p)[.]ko[.a-z]*:' modules.dep | tr -s ': ' '\\n' | sort -u)"
cp --parents modules.dep modules.builtin $needed "$0/$modules"
cd "$0"
find . | busybox cpio -o -H newc >"$0.cpio"`;

/** A directory of this machine that the guest sees. */
interface Share {
  readonly path: string;
  /** Default: the same path. */
  readonly guestPath?: string;
  readonly isWritable?: boolean;
}

/**
 * An emulated machine with Debian's kernel and this machine's programs. It has no network device: tests reach it through
 * a serial port. It ends with the lab.
 */
export class Guest {
  private constructor(
    /** The only directory of this machine that the guest can write to. It has the same path on both. */
    readonly directory: string,
    private readonly lab: Lab,
    private readonly session: ClientHttp2Session,
  ) {}

  static async boot(lab: Lab): Promise<Guest> {
    const [own, shared] = [lab.makeDirectory('qemu'), lab.makeDirectory('shared')];
    const checkout = realpathSync(`${import.meta.dirname}/../..`);
    const shares: readonly Share[] = [
      ...['/usr', '/etc/alternatives', checkout, dirname(process.execPath), runDirectory()].map((path) => ({ path })),
      { path: `${KERNEL}/lib/modules`, guestPath: '/lib/modules' },
      { path: shared, isWritable: true },
    ];
    const args = [
      ['--foreground', `${LIFETIME_SECONDS_MAX}`, 'nice', QEMU, ...MACHINE, ...CLOCK],
      ['-kernel', `${KERNEL}/vmlinuz`, '-initrd', await packFirstRoot(`${own}/root`, shares)],
      ['-append', KERNEL_OPTIONS, '-serial', 'stdio', '-chardev', `socket,id=relay,path=${own}/relay.sock`],
      words('-device virtio-serial -device virtserialport,chardev=relay'),
      shares.flatMap(({ path, isWritable = false }, at) => [
        '-virtfs',
        `local,path=${path},mount_tag=share${at},security_model=none,multidevs=remap,readonly=${isWritable ? 'off' : 'on'}`,
      ]),
    ].flat();
    const server = createServer().listen(`${own}/relay.sock`).unref();
    const connected = once(server, 'connection');
    const qemu = lab.keep(new Program({ name: 'the guest', command: 'timeout', args }));
    qemu.start();
    await qemu.waitForOutput(/relay is ready/, { timeoutMs: LIFETIME_SECONDS_MAX * 1_000 });
    const [socket] = (await connected) as [Socket];
    server.close();
    const session = connect('http://guest', { createConnection: () => socket });
    // Each request reports the error too.
    session.on('error', () => undefined);
    return new Guest(shared, lab, session);
  }

  get isRunning(): boolean {
    return !this.session.closed && !this.session.destroyed;
  }

  /** Runs a shell script that must succeed. Returns its trimmed standard output. */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = (await json(this.#request('/run').end(script))) as CommandResult;
    if (code !== 0) throw new Error(`${script}: exit code ${code}\n${stderr}${stdout}`);
    return stdout.trim();
  }

  /** Starts a command in the background, and returns its process id. The lab shows its output if a test fails. */
  start(name: string, command: string): Promise<string> {
    const log = `${this.directory}/${name}.log`;
    writeFileSync(log, '');
    this.lab.keep(new Program({ name, command: 'tail', args: [`--pid=${process.pid}`, '--follow', log] })).start();
    return this.run(`${command} >>${log} 2>&1 & echo $!`);
  }

  /** A Unix socket of this machine that leads to one in the guest. */
  forward(path: string): { readonly socketPath: string } {
    const socketPath = `${this.lab.makeDirectory()}/guest.sock`;
    const server = createServer((client) => {
      if (this.isRunning) pipeline(client, this.#request(path), client, () => undefined);
      else client.destroy();
    });
    server.listen(socketPath);
    this.session.once('close', () => server.close());
    return { socketPath };
  }

  #request(path: string): ClientHttp2Stream {
    if (!this.isRunning) throw new Error(`the guest crashed, or reached its limit of ${LIFETIME_SECONDS_MAX} s`);
    return this.session.request({ ':method': 'POST', ':path': path });
  }
}

/** Makes the guest's initramfs, and returns its path. */
async function packFirstRoot(directory: string, shares: readonly Share[]): Promise<string> {
  const lines = shares.map(
    ({ path, guestPath = path, isWritable = false }, at) =>
      `share${at} ${isWritable ? 'rw' : 'ro,cache=loose'} ${guestPath}\n`,
  );
  mkdirSync(directory);
  writeFileSync(`${directory}/shares`, lines.join(''));
  writeFileSync(`${directory}/command`, `'${process.execPath}' '${import.meta.dirname}/relay.mjs'`);
  const { code, stderr } = await runCommand('sh', ['-ec', PACK, directory, `${import.meta.dirname}/init.sh`]);
  if (code !== 0) throw new Error(`cannot pack the guest's first root: ${stderr}`);
  return `${directory}.cpio`;
}
