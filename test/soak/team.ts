import { writeFileSync } from 'node:fs';

import { busyboxTar } from '../support/images/busybox-image.js';
import { words } from '../support/engines/docker-cli.js';
import type { Dockerd } from '../support/engines/dockerd.js';
import { converged, runningTasks } from '../support/lab/swarm.js';
import { swarmctl } from '../support/lab/swarmctl.js';
import { NODE } from '../support/traffic/application.js';
import { WAIT_LIMIT, PUBLISHED_PORT, type Cluster } from '../support/traffic/cluster.js';
import type { Host } from '../support/traffic/host.js';
import { waitFor } from '../support/lab/wait.js';

/** So large that the managers' log fills and drops several segments in a run. */
const CONFIG_BYTES = 400_000;
const FIRST_PREVIEW_PORT = 9_000;

/** Deploys version after version of the stack `shop`. Each also gets a preview stack with a network of its own. */
export class Team {
  readonly #config: string;

  /** @param builder an engine outside the swarm, where the images are made. */
  constructor(
    private readonly cluster: Cluster,
    private readonly builder: Dockerd,
  ) {
    this.#config = `${cluster.lab.makeDirectory('config')}/settings`;
  }

  /** Deploys at each manager in turn. Returns the ids of the new tasks of `web`, once they all run. */
  async release(version: number): Promise<readonly string[]> {
    const { hosts } = this.cluster;
    const host = hosts[version % hosts.length] as Host;
    const image = `shop:${version}`;
    await this.#build(image);
    await swarmctl(host.swarmd, ['image', 'push', '--engine', `unix://${this.builder.socketPath}`, image]);
    writeFileSync(this.#config, image.padEnd(CONFIG_BYTES));
    await deploy(host, 'shop', this.#shop(image));
    await this.#replacePreview(host, version, image);
    const updated = async (): Promise<readonly string[] | false> => {
      const tasks = await runningTasks(host.docker, 'shop_web');
      return tasks.length === hosts.length && tasks.every(({ Image }) => Image === image) && tasks.map(({ ID }) => ID);
    };
    return waitFor(`all tasks of shop_web to run ${image}`, updated, WAIT_LIMIT);
  }

  async #build(image: string): Promise<void> {
    const atBuilder = ['--host', `unix://${this.builder.socketPath}`];
    await this.cluster.docker.ok([...atBuilder, 'import', '--change', `ENV IMAGE=${image}`, await busyboxTar(), image]);
  }

  #shop(image: string): object {
    const { application, hosts } = this.cluster;
    const web = {
      image,
      command: [...NODE, '/app/server.mjs'],
      environment: { ANSWER: '{{.Task.ID}}' },
      volumes: [`${application.directory}:/app:ro`],
      ports: [`${PUBLISHED_PORT}:80`],
      configs: ['settings'],
      healthcheck: {
        test: 'until echo | nc 127.0.0.1 80; do sleep 0.1; done',
        interval: '1h',
        start_period: '1m',
        start_interval: '100ms',
      },
      deploy: {
        replicas: hosts.length,
        update_config: { order: 'start-first', monitor: '1s' },
        labels: { 'com.swarmkit.after': 'migrate', 'com.swarmkit.stack.revisions': '3' },
      },
    };
    return {
      services: {
        web,
        migrate: { image, command: 'true', deploy: { mode: 'replicated-job' } },
        report: { image, command: 'date', deploy: { replicas: 0, labels: { 'com.swarmkit.cron': '* * * * *' } } },
      },
      networks: { default: { name: 'blue', external: true } },
      configs: { settings: { file: this.#config, labels: { 'com.swarmkit.versions': '2' } } },
    };
  }

  async #replacePreview(host: Host, version: number, image: string): Promise<void> {
    if (version > 0) await host.docker.ok(['stack', 'rm', `preview${version - 1}`]);
    const replicas = this.cluster.hosts.length;
    const site = {
      image,
      command: 'httpd -f -h /etc',
      stop_signal: 'SIGKILL',
      ports: [`${FIRST_PREVIEW_PORT + version}:80`],
      deploy: { replicas },
    };
    await deploy(host, `preview${version}`, { services: { site } });
    await converged(host.docker, `preview${version}_site`, replicas, WAIT_LIMIT);
    const ask = words(`exec preview${version}_site.1 wget -q -O - http://site/hostname`);
    await waitFor('the preview to answer in its network', () => host.docker.ok(ask), WAIT_LIMIT);
  }
}

async function deploy({ docker }: Host, stack: string, file: object): Promise<void> {
  const command = words(`stack deploy --detach --resolve-image never --compose-file - ${stack}`);
  await docker.ok(command, { stdin: JSON.stringify(file) });
}
