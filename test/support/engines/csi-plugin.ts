import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import type { Lab } from '../lab/lab.js';
import { Program } from '../lab/program.js';

const DRIVER = fileURLToPath(new URL('../../csi-hostpath/driver.ts', import.meta.url));

export interface PluginCall {
  readonly method: string;
  readonly node: string;
  readonly volume: string;
  readonly fault?: string;
  readonly secrets?: Readonly<Record<string, string>>;
}

/** A process with the hostpath plugin for one node. */
export class CsiPlugin {
  readonly program: Program;
  readonly socketPath: string;
  readonly #log: string;
  readonly #faults: string;

  /** @param mounts publish with mounts, and support block volumes. Needs root. */
  constructor(lab: Lab, nodeId: string, root: string, mounts = false) {
    const directory = lab.makeDirectory('p');
    this.socketPath = `${directory}/csi.sock`;
    this.#log = `${directory}/calls`;
    this.#faults = `${directory}/faults`;
    this.program = lab.keep(
      new Program({
        name: `plugin of ${nodeId}`,
        command: process.execPath,
        args: [
          DRIVER,
          '--socket',
          this.socketPath,
          '--root',
          root,
          '--node-id',
          nodeId,
          '--log',
          this.#log,
          '--faults',
          this.#faults,
          ...(mounts ? ['--mount'] : []),
        ],
      }),
    );
  }

  /** The flags of swarmd for this plugin. */
  get flags(): readonly string[] {
    return ['--csi-plugin', `hostpath=unix://${this.socketPath}`];
  }

  async start(): Promise<void> {
    const from = this.program.output.length;
    this.program.start();
    await this.program.waitForOutput(/listening/, { from });
  }

  /** Makes these methods fail or hang until the next call. Undefined clears all faults. */
  spoil(faults: Readonly<Record<string, 'fail' | 'hang' | 'fail-after'>> | undefined): void {
    if (faults === undefined) rmSync(this.#faults, { force: true });
    else writeFileSync(this.#faults, JSON.stringify(faults));
  }

  calls(): readonly PluginCall[] {
    if (!existsSync(this.#log)) return [];
    const lines = readFileSync(this.#log, 'utf8').split('\n');
    return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as PluginCall);
  }

  /** The calls for a volume, as `Method node`. */
  callsAbout(volume: string): readonly string[] {
    return this.calls()
      .filter((call) => call.volume === volume)
      .map(({ method, node }) => `${method} ${node}`);
  }
}
