import { expect } from 'vitest';

import { runCommand } from '../engines/docker-cli.js';
import { waitFor, type WaitOptions } from '../lab/wait.js';

/** Shell functions for probes. Each prints one line. */
export const PROBES = `
  page() {
    printf 'GET / HTTP/1.0\\r\\n\\r\\n' | timeout 2 nc "$1" "\${2:-80}" | tail -n 1 | grep . || echo nothing
  } 2>/dev/null
  ask() {
    nslookup "$@" 2>&1 |
      sed -n -e 's/.*timed out.*/TIMEOUT/p' -e '1,2d' -e 's/^Address: //p' -e 's/.*name = //p' -e 's/.*t find .*: //p' | sort -u | xargs
  }
  address() { ask -type=a "$1"; }
  name() { ask "$1"; }
  gateway() { ip route | awk '/^default/ { print $3 }'; }
`;

/** The image and command of a container that serves a text at ports 80 and 81. It runs `first` at its very start. */
export function site(text: string, first = ':'): readonly string[] {
  const serve = `echo ${text} >/www/index.html; httpd -p 81 -h /www; httpd -p 80 -h /www`;
  return ['busybox', 'sh', '-c', `${PROBES}\n${first}; ${serve}; trap exit TERM; sleep 1000 & wait`];
}

/** Shell commands with their output. */
export type ExpectedOutputs = Readonly<Record<string, string>>;

/** A container or a network namespace in which busybox runs probes. */
export class Viewpoint {
  /** @param flags further namespaces to enter, as flags of nsenter. */
  constructor(
    readonly netns: string,
    private readonly flags: readonly string[] = [],
  ) {}

  /** Runs the commands at the same time. */
  async look(commands: readonly string[]): Promise<ExpectedOutputs> {
    const jobs = commands.map((command, at) => `printf '${at}:%s\\0' "$({ ${command}; } 2>&1)" &`);
    const script = [PROBES, ...jobs, 'wait'].join('\n');
    const parts = (await this.#enter([...this.flags, 'busybox', 'sh', '-c', script])).split('\0');
    const outputOf = (at: number): string => parts.find((part) => part.startsWith(`${at}:`)) ?? '';
    return Object.fromEntries(commands.map((command, at) => [command, outputOf(at).replace(/^\d+:/, '')]));
  }

  async output(command: string): Promise<string> {
    return (await this.look([command]))[command] ?? '';
  }

  /** Waits until all commands print these texts in the same attempt. */
  async sees(wanted: ExpectedOutputs): Promise<void> {
    await eventually(async () => expect(await this.look(Object.keys(wanted))).toEqual(wanted));
  }

  /** Runs a script with this machine's tools in the network namespace. It must succeed. */
  run(script: string): Promise<string> {
    return this.#enter(['sh', '-ec', script]);
  }

  async #enter(args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await runCommand('nsenter', [`--net=${this.netns}`, ...args]);
    if (code !== 0) throw new Error(`exit code ${code} in ${this.netns}: ${stderr}`);
    return stdout;
  }
}

/** The network namespace of the test, which is outside all hosts. */
export const OUTSIDE = new Viewpoint(`/proc/${process.pid}/ns/net`);

/** Repeats assertions until they hold. After the timeout, it throws their last error. */
export async function eventually(assert: () => Promise<void>, options?: WaitOptions): Promise<void> {
  await waitFor('assertions to hold', () => assert().then(() => true), options).catch((error: unknown) => {
    throw (error as Error).cause ?? error;
  });
}

/** Counts packets at a hook of nftables. The returned function lists the matches that have had a packet since. */
export async function watchPackets(
  view: Viewpoint,
  hook: 'input' | 'forward',
  matches: readonly string[],
): Promise<() => Promise<readonly string[]>> {
  const rules = matches.map((match) => `${match} counter;`).join(' ');
  // Before the engine's filter rules.
  const chain = `chain ${hook} { type filter hook ${hook} priority filter - 1; ${rules} }`;
  await view.run(`nft 'add table ip watch; delete table ip watch; table ip watch { ${chain}; }'`);
  return async () => {
    const counts = (await view.run('nft list table ip watch')).match(/(?<=counter packets )\d+/g) ?? [];
    return matches.filter((_, at) => Number(counts[at]) > 0);
  };
}
