// What this computer remembers of a context's swarm, for the day when the context's own manager is gone.

import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';

import type { Node } from '../../api/index.js';
import { isObject, readJson, splitHostPort } from '../../base/index.js';
import type { Environment } from '../../features/compose/client/docker-command.js';
import { sshTargetOf, sshUrl, type SshTarget } from '../../features/machines/client/ssh-target.js';
import { SSH_LABEL } from '../../features/machines/model/index.js';

export interface KnownManager {
  /** Whoever answers at the address must be this node. */
  readonly id: string;
  readonly target: SshTarget;
}

/** The managers of one ssh context. They are forgotten when the context is pointed elsewhere. */
export class OtherManagers {
  readonly #path: string;

  constructor(
    context: string,
    private readonly own: SshTarget,
    { DOCKER_CONFIG }: Environment,
  ) {
    this.#path = join(DOCKER_CONFIG || join(homedir(), '.docker'), 'swarmctl', `${context}.json`);
  }

  async read(): Promise<readonly KnownManager[]> {
    const saved = readJson(await this.#text());
    if (!isObject(saved) || saved['host'] !== sshUrl(this.own) || !isObject(saved['managers'])) return [];
    return Object.entries(saved['managers']).flatMap(([id, host]) => {
      const target = host === saved['host'] ? undefined : sshTargetOf(String(host));
      return target === undefined ? [] : { id, target };
    });
  }

  /** A manager that `node add` has not labelled is taken to have the context's user and port at its own address. */
  async write(nodes: readonly Node[]): Promise<void> {
    const entries = nodes.flatMap(({ id, spec, managerStatus }): [string, string][] => {
      if (!managerStatus?.addr) return [];
      const labelled = sshTargetOf(spec?.annotations?.labels[SSH_LABEL] ?? '');
      return [[id, sshUrl(labelled ?? { ...this.own, host: splitHostPort(managerStatus.addr).host })]];
    });
    const managers = Object.fromEntries(entries.sort(([a], [b]) => a.localeCompare(b)));
    const text = `${JSON.stringify({ host: sshUrl(this.own), managers }, undefined, 2)}\n`;
    if (text === (await this.#text())) return;
    await mkdir(dirname(this.#path), { recursive: true });
    await writeFile(`${this.#path}.${process.pid}`, text);
    await rename(`${this.#path}.${process.pid}`, this.#path);
  }

  #text(): Promise<string> {
    return readFile(this.#path, 'utf8').catch(() => '');
  }
}
