import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { runCommand, words, type CommandResult } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { inside, type OurMachine } from '../installation/machines.js';
import { OUTSIDE } from '../networks/probes.js';
import { NEWEST_CLI, NEWEST_PLUGINS } from '../runner/requirements.js';
import { SWARMCTL } from '../lab/swarmctl.js';
import { IDLE, type Case, type Inspected, type Observation } from './case.js';

const COMMAND_MS = 300_000;

/** The Compose file of these cases. */
export function fileOf(cases: readonly Case[]): object {
  const file: Record<string, object | string> = {};
  for (const { services, top } of cases) {
    const complete = Object.entries(services).map(([name, keys]) => [
      name,
      { ...('build' in keys ? {} : { image: 'busybox' }), command: IDLE, ...keys },
    ]);
    for (const [key, value] of Object.entries({ ...top, services: Object.fromEntries(complete) as object })) {
      file[key] = typeof value === 'string' || Array.isArray(value) ? value : { ...(file[key] as object), ...value };
    }
  }
  return file;
}

/** Makes a folder with the docker command, and with its configuration for this Compose. */
export async function homeWith(lab: Lab, compose: string): Promise<string> {
  const home = lab.makeDirectory();
  await mkdir(`${home}/cli-plugins`);
  await symlink(NEWEST_CLI, `${home}/docker`);
  await symlink(compose, `${home}/cli-plugins/docker-compose`);
  await symlink(`${NEWEST_PLUGINS}/docker-buildx`, `${home}/cli-plugins/docker-buildx`);
  return home;
}

export interface Setting {
  readonly host: OurMachine;
  readonly home: string;
  readonly name: string;
  readonly directory: string;
  /** The first two digits of its ports, which no other project on the host has. */
  readonly digits: number;
  readonly runner: 'compose' | 'swarm';
}

/** One copy of a project, which either Compose runs on the host's engine, or the swarm. */
export class TriedProject {
  constructor(readonly setting: Setting) {}

  async write(cases: readonly Case[]): Promise<void> {
    const files = cases.flatMap((one) => Object.entries(one.files ?? {}));
    for (const [name, text] of [...files, ['compose.yaml', JSON.stringify(fileOf(cases))] as const]) {
      const path = `${this.setting.directory}/${name}`;
      await mkdir(dirname(path), { recursive: true });
      await writeFile(path, text, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
    }
  }

  /** Creates the volume and the network NAME-outer. */
  async makeExternals(): Promise<void> {
    const { host, name, runner } = this.setting;
    const Name = `${name}-outer`;
    const volume = await host.engine.engine.json<{ Mountpoint: string }>('POST', '/volumes/create', { body: { Name } });
    await mkdir(`${volume.Mountpoint}/sub`);
    await writeFile(`${volume.Mountpoint}/sub/file`, '');
    if (runner === 'swarm') await host.docker.ok(words(`network create --driver overlay ${Name}`));
    else await host.engine.ok(words(`network create ${Name}`));
  }

  docker(args: string): Promise<CommandResult> {
    return this.#run('docker', args);
  }

  deploy(flags: string): Promise<CommandResult> {
    return this.#run(SWARMCTL, `stack deploy ${this.setting.name} ${flags}`);
  }

  /** What each observation of the case shows now. */
  async look({ services, observations = [] }: Case): Promise<readonly string[]> {
    const { host } = this.setting;
    if (observations.length === 0) return [];
    const service = Object.keys(services)[0] ?? '';
    const id = await this.#containerOf(service);
    const view = await inside(host, id);
    const variables = Object.entries(this.#variables()).map(([name, value]) => `${name}='${value}';`);
    const see = async (observation: Observation): Promise<string> => {
      if ('inspect' in observation) return JSON.stringify(observation.inspect(await this.#inspect(id)));
      const [from, command] =
        'inside' in observation
          ? [view, observation.inside]
          : 'onHost' in observation
            ? [host.view, observation.onHost]
            : [OUTSIDE, observation.outside];
      return from.output([...variables, command].join(' '));
    };
    return Promise.all(observations.map(see));
  }

  #variables(): Readonly<Record<string, string>> {
    const { host, name, digits, directory } = this.setting;
    return {
      NAME: name,
      P: String(digits),
      HOST: host.address,
      DIR: directory,
      ENGINE_DIR: `${host.dockerd.directory}/data`,
    };
  }

  #run(command: string, args: string): Promise<CommandResult> {
    const { host, home, name, directory, runner } = this.setting;
    const env = {
      ...this.#variables(),
      PATH: `${home}:${process.env['PATH']}`,
      DOCKER_CONFIG: home,
      DOCKER_HOST: `unix://${(runner === 'swarm' ? host.swarmd : host.dockerd).socketPath}`,
      SWARM_SOCKET: host.swarmd.controlSocket,
      COMPOSE_PROJECT_NAME: name,
      HTTP_PROXY: `http://${host.address}:1`,
      FROM_SHELL: 'shell',
    };
    return runCommand(command, words(args), { cwd: directory, env, timeoutMs: COMMAND_MS });
  }

  async #containerOf(service: string): Promise<string> {
    const { host, name, runner } = this.setting;
    const label =
      runner === 'swarm'
        ? [`com.docker.swarm.service.name=${name}_${service}`]
        : [`com.docker.compose.project=${name}`, `com.docker.compose.service=${service}`];
    const path = `/containers/json?filters=${encodeURIComponent(JSON.stringify({ label }))}`;
    const [first] = await host.engine.engine.json<readonly { Id: string }[]>('GET', path);
    if (first === undefined) throw new Error(`${name} has no running container of ${service}`);
    return first.Id;
  }

  #inspect(id: string): Promise<Inspected> {
    return this.setting.host.engine.engine.json<Inspected>('GET', `/containers/${id}/json`);
  }
}
