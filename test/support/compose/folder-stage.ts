import { readFile, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { composeFile, writeCheckout, type Files, type Project, type Stage } from '../../scenarios/folders/stage.js';
import { words } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import type { OurMachine } from '../installation/machines.js';
import { runningTasks } from '../lab/swarm.js';
import { swarmctl } from '../lab/swarmctl.js';
import { waitFor } from '../lab/wait.js';

const SERVICE = {
  image: 'busybox',
  command: ['sh', '-c', 'trap exit TERM; sleep 9999 & wait'],
  deploy: { update_config: { monitor: '1ms' }, restart_policy: { delay: '100ms' } },
};

const LIST = `cd /p; busybox find . -type f ! -path '*/.swarmkit*' | while read -r f; do echo "\${f#./} $(busybox base64 "$f")"; done`;

interface Swarm {
  readonly lab: Lab;
  /** The manager first. */
  readonly machines: readonly [OurMachine, ...OurMachine[]];
  /** Runs a command of the user's machine in a directory. */
  readonly run: (cwd: string, line: string) => Promise<string>;
}

/** Real engines, git and Compose. */
export class EngineStage implements Stage {
  /** @param command swarmctl with the user's context. */
  constructor(
    readonly stack: string,
    private readonly command: string,
    private readonly swarm: Swarm,
  ) {}

  async deploy(project: Project, flags: readonly string[] = []): Promise<string> {
    const { lab, run } = this.swarm;
    const directory = lab.makeDirectory();
    writeCheckout(directory, project);
    await writeFile(`${directory}/compose.yaml`, JSON.stringify(composeFile('.', project, SERVICE)));
    await writeFile(`${directory}/.gitignore`, [...(project.ignored ?? [])].join('\n'));
    await run(directory, 'git init --quiet');
    await run(directory, `git add ${[...project.tracked].join(' ')}`);
    return run(directory, [this.command, 'stack deploy', this.stack, '--yes', ...flags].join(' '));
  }

  rollBack(revision: number, flags: readonly string[] = []): Promise<string> {
    return this.swarmctl([...words(`stack rollback ${this.stack} --to ${revision} --yes`), ...flags]);
  }

  swarmctl(args: readonly string[]): Promise<string> {
    return this.swarm.run('/', [this.command, ...args].join(' '));
  }

  async revision(): Promise<number> {
    const history = await swarmctl(this.#manager.swarmd, words(`--json stack history ${this.stack}`));
    return (JSON.parse(history) as { revision: number }[]).at(-1)?.revision ?? 0;
  }

  async restart(service: string): Promise<void> {
    const { ID, Node } = await this.task(service);
    const { engine } = this.swarm.machines.find(({ hostname }) => hostname === Node) ?? this.#manager;
    await engine.ok(['kill', await engine.ok(words(`ps --quiet --filter name=${ID}`))]);
    await waitFor(`a new task of ${service}`, async () => (await this.task(service)).ID !== ID);
  }

  async move(): Promise<void> {
    const { Node } = await this.task('web');
    const to = this.swarm.machines.find(({ hostname }) => hostname !== Node)?.hostname;
    await this.swarm.run('/', `swarmctl data move ${this.stack}_folder.conf --to ${to} --replace`);
  }

  async read(): Promise<Files> {
    const lines = (await this.#inWeb(LIST)).split('\n').filter(Boolean);
    return new Map(lines.map((line) => line.split(' ')).map(([path = '', text = '']) => [path, atob(text)]));
  }

  async write(path: string, content: string): Promise<void> {
    await this.#inWeb(
      `busybox mkdir -p ${dirname(`/p/${path}`)}; echo ${btoa(content)} | busybox base64 -d >/p/${path}`,
    );
  }

  async fetch(path: string): Promise<string> {
    const file = `${this.swarm.lab.makeDirectory()}/file`;
    await this.swarmctl(words(`task cp ${this.stack}_web.1:/p/${path} ${file}`));
    return readFile(file, 'utf8');
  }

  task(service: string) {
    const name = `${this.stack}_${service}`;
    return waitFor(`a task of ${name}`, async () => (await runningTasks(this.#manager.docker, name))[0]);
  }

  get #manager(): OurMachine {
    return this.swarm.machines[0];
  }

  #inWeb(script: string): Promise<string> {
    return swarmctl(this.#manager.swarmd, [...words(`task exec ${this.stack}_web.1 sh -c`), script]);
  }
}
