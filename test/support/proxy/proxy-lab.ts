import { readFile, symlink, writeFile } from 'node:fs/promises';

import { runCommand, words, type CommandResult } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { MACHINES } from '../installation/machines.js';
import type { TestNetwork } from '../lab/network.js';
import { wrapInGzip } from '../images/programs-image.js';
import { NEWEST_CLI, NEWEST_PLUGINS, TRAEFIK } from '../runner/requirements.js';
import { converged, nodeIs } from '../lab/swarm.js';
import { SWARMCTL } from '../lab/swarmctl.js';
import { SWARMD } from '../lab/swarmd.js';
import { HEAVY } from '../runner/time-limits.js';
import { Application } from '../traffic/application.js';
import { Host } from '../traffic/host.js';

export const PROXY_LAB = { ...MACHINES, https: true, newestClients: true };

/** Their registry refuses at once. */
export const TRAEFIK_IMAGE = '127.0.0.1:1/traefik';
export const SITE_IMAGE = '127.0.0.1:1/busybox';

/** Like the public image, it has Traefik in the path, and BusyBox. */
const COLLECT = `
mkdir -p root/bin && cp /bin/busybox root/bin && cp "$0" root/bin/traefik
cp --parents --dereference $(ldd /bin/sh | grep -o '/[^ ]*') root
for name in sh wget; do ln -s busybox "root/bin/$name"; done
chmod -R a+rX root && tar -C root -cf image.tar . && rm -r root`;

/** Makes the files of an image with Traefik, and returns the path of their archive. */
export async function makeTraefik(directory: string): Promise<string> {
  const { code, stderr } = await runCommand('sh', ['-ec', COLLECT, TRAEFIK], { cwd: directory, ...HEAVY });
  if (code !== 0) throw new Error(`cannot make an image of Traefik: ${stderr}`);
  return wrapInGzip(`${directory}/image.tar`);
}

/** A swarm on real engines that have an image of Traefik. Its first host leads, and its managers serve users. */
export class ProxyLab {
  /** Takes the commands. */
  manager: Host;
  /** The path of swarmctl. */
  client = SWARMCTL;

  private constructor(
    readonly lan: TestNetwork,
    readonly hosts: readonly [Host, ...Host[]],
    readonly application: Application,
    /** Has the docker CLI and its plugins. */
    private readonly home: string,
    /** The path of the hosts' swarmd. */
    readonly swarmd: string,
  ) {
    this.manager = hosts[0];
  }

  /** Names the hosts n1, n2 and so on. */
  static async start(
    lab: Lab,
    roles: readonly ('manager' | 'worker')[],
    flags: readonly string[] = [],
    program = SWARMD,
  ): Promise<ProxyLab> {
    const [lan, directory] = [await lab.network(), lab.makeDirectory()];
    const image = await makeTraefik(directory);
    const swarmd = await swarmdAsking(lan.address, directory, program);
    const started = roles.map(async (_role, at) => {
      const allFlags = ['--listen-users', ':2376', ...flags];
      const host = await Host.start(lab, `n${at + 1}`, await lan.namespace(), swarmd, allFlags);
      await host.docker.ok(['import', image, TRAEFIK_IMAGE], HEAVY);
      await host.docker.ok(['tag', 'busybox', SITE_IMAGE]);
      return host;
    });
    const [first, ...others] = (await Promise.all(started)) as [Host, ...Host[]];
    await first.docker.ok(words(`swarm init --advertise-addr ${first.namespace.address}`));
    for (const [at, host] of others.entries()) {
      const token = await first.docker.ok(words(`swarm join-token --quiet ${roles[at + 1]}`));
      await host.docker.ok(words(`swarm join --token ${token} ${first.namespace.address}:2377`));
      await nodeIs(first.docker, host.name, 'Ready');
    }
    await symlink(NEWEST_CLI, `${directory}/docker`);
    await symlink(NEWEST_PLUGINS, `${directory}/cli-plugins`);
    return new ProxyLab(lan, [first, ...others], await Application.install(lab), directory, swarmd);
  }

  docker(command: string): Promise<string> {
    return this.manager.docker.ok(words(command), HEAVY);
  }

  trySwarmctl(command: string, limits = HEAVY): Promise<CommandResult> {
    const { controlSocket, socketPath } = this.manager.swarmd;
    const env = {
      PATH: `${this.home}:${process.env['PATH']}`,
      DOCKER_CONFIG: this.home,
      DOCKER_HOST: `unix://${socketPath}`,
    };
    return runCommand(this.client, words(`--socket ${controlSocket} ${command}`), { env, ...limits });
  }

  /** Returns all that it has printed. */
  async swarmctl(command: string): Promise<string> {
    const { code, stdout, stderr } = await this.trySwarmctl(command);
    if (code !== 0) throw new Error(`swarmctl ${command}: exit code ${code}\n${stdout}${stderr}`);
    return stdout + stderr;
  }

  /** @param ca the flags that name a local CA. The default one is never asked. */
  enable(ca = '--acme-directory none'): Promise<string> {
    return this.swarmctl(`proxy enable --image ${TRAEFIK_IMAGE} --timeout 90s ${ca}`);
  }

  /** Starts site.mjs or chat.mjs, which listen on port 8080. */
  async createSite(name: string, flags: string, replicas = 1, script: 'site' | 'chat' = 'site'): Promise<void> {
    const health = ['--health-cmd', 'wget -q -O /dev/null http://127.0.0.1:${PORT:-8080}/', '--health-interval', '1h'];
    const common = `--detach --no-resolve-image --replicas ${replicas} --env SITE=${name} --update-monitor 200ms`;
    const start = '--health-start-period 1m --health-start-interval 300ms --update-order start-first';
    const create = words(`service create --name ${name} ${common} ${start} ${flags}`);
    await this.manager.docker.ok([...create, ...health, ...this.application.container(script, SITE_IMAGE)]);
    await converged(this.manager.docker, name, replicas, HEAVY);
  }
}

/** The processor time that a process has used. The kernel counts it in hundredths of a second. */
export async function processorMs(pid: number): Promise<number> {
  const fields = (await readFile(`/proc/${pid}/stat`, 'utf8')).replace(/^.*\) /, '').split(' ');
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

/** Writes a swarmd that knows only this name server, since the leader looks up the routed names. */
export async function swarmdAsking(nameServer: string, directory: string, program = SWARMD): Promise<string> {
  await writeFile(`${directory}/resolv.conf`, `nameserver ${nameServer}\n`);
  // Other mounts stay shared, so that the test sees the network namespaces that swarmd makes.
  const script = `#!/bin/sh
exec unshare --mount --propagation unchanged sh -ec '
  mount --make-slave "$(findmnt --noheadings --first-only --output TARGET --target /etc/resolv.conf)"
  mount --bind ${directory}/resolv.conf /etc/resolv.conf
  exec "$0" "$@"' "${program}" "$@"
`;
  await writeFile(`${directory}/swarmd`, script, { mode: 0o755 });
  return `${directory}/swarmd`;
}
