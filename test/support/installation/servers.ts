import { readFileSync } from 'node:fs';

import { beforeEach } from 'vitest';

import type { CommandResult } from '../engines/docker-cli.js';
import { useLab, type Lab } from '../lab/lab.js';
import { ARCHITECTURE, NODE, ROOT } from './package.js';
import { OPENSSH, requires } from '../runner/requirements.js';
import { startSwitch, SystemdMachine } from './systemd-machine.js';

const SSHD_CONFIG = `HostKey /etc/ssh/host
AuthorizedKeysFile /etc/ssh/keys/%u
PasswordAuthentication no
KbdInteractiveAuthentication no
PidFile none
SetEnv PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
Subsystem sftp internal-sftp
`;

const SSHD_UNIT = `[Service]
ExecStart=${OPENSSH}/sshd -De -f /etc/ssh/test_config
KillMode=process
[Install]
WantedBy=multi-user.target
`;

/** The machines begin as copies of this one. */
const REMOVE_NODE = `rm -rf /usr/bin/node /usr/bin/nodejs /usr/bin/npm /usr/local/bin/node /usr/local/bin/npm ${ROOT}node_modules/node-linux-*`;

export const onServers = requires({
  root: true,
  dockerd: true,
  netns: true,
  cli: true,
  systemd: true,
  ssh: true,
  sudo: true,
});

/** Machines with systemd, Docker and sshd, and a laptop with a checkout that reaches them as node1, node2 and so on. */
export class Servers {
  readonly laptop: SystemdMachine;
  readonly nodes: SystemdMachine[];
  #plugIn: ((machine: SystemdMachine) => Promise<void>) | undefined;

  constructor(
    readonly lab: Lab,
    count: number,
  ) {
    this.laptop = new SystemdMachine(lab, '198.51.100.9');
    this.nodes = Array.from({ length: count }, (_, at) => new SystemdMachine(lab, `198.51.100.${at + 1}`));
  }

  /** @param keepsNode whether the servers keep Node.js and npm. */
  async start(keepsNode = false): Promise<void> {
    const { laptop } = this;
    this.#plugIn = await startSwitch(this.lab);
    await this.boot(laptop);
    await laptop.ok(`systemctl stop docker.socket docker; rm -rf /root/.ssh /root/.docker; mkdir /root/.ssh
      ssh-keygen -q -N '' -t ed25519 -f /root/.ssh/id_ed25519; echo 'max-time = 10' >/root/.curlrc`);
    for (const [at, node] of this.nodes.entries()) {
      await this.boot(node);
      await this.#serve(node, `node${at + 1}`);
      if (!keepsNode) await node.ok(REMOVE_NODE);
    }
    await this.makePackages();
  }

  /** Starts one more server, which gets the next name. */
  async addServer(): Promise<SystemdMachine> {
    const number = this.nodes.length + 1;
    const node = new SystemdMachine(this.lab, `198.51.100.${number}`);
    this.nodes.push(node);
    await this.boot(node);
    await this.#serve(node, `node${number}`);
    return node;
  }

  async boot(machine: SystemdMachine): Promise<void> {
    await machine.boot();
    await this.#plugIn?.(machine);
  }

  /** Packs the laptop's checkout as `npm run package` does after its build. Each call gives a later build. */
  async makePackages(folder = 'dist/packages'): Promise<void> {
    await this.laptop.ok(`cd ${ROOT}; for program in swarmd swarmd-network; do echo >>dist/programs/$program.cjs; done
      rm -rf ${folder}; ${NODE} scripts/package/main.ts --arch ${ARCHITECTURE} --out ${folder}`);
  }

  swarmctl(args: string): Promise<CommandResult> {
    return this.laptop.run(`${ROOT}bin/swarmctl ${args}`);
  }

  /** Asks port 8080 of every server again and again during the work. Counts the answers by their text. */
  async countRequests(work: () => Promise<unknown>): Promise<Readonly<Record<string, number>>> {
    const hosts = this.nodes.map(({ address }) => address).join(' ');
    await this.laptop.ok('rm -f /run/enough');
    const answers = this.laptop.ok(`until [ -e /run/enough ]; do
      for host in ${hosts}; do curl --silent --show-error --fail http://$host:8080 2>&1 || true; done; sleep 0.1
    done`);
    try {
      await work();
    } finally {
      await this.laptop.ok('touch /run/enough');
    }
    const groups = Map.groupBy((await answers).split('\n'), (line) => line);
    return Object.fromEntries([...groups].map(([line, all]) => [line, all.length]));
  }

  async #serve(node: SystemdMachine, name: string): Promise<void> {
    await node.importImage('busybox');
    await node.write('/etc/ssh/keys/root', readFileSync(this.laptop.path('/root/.ssh/id_ed25519.pub'), 'utf8'));
    await node.write('/etc/ssh/test_config', SSHD_CONFIG);
    await node.write('/etc/systemd/system/test-sshd.service', SSHD_UNIT);
    const hostKey = await node.ok(`hostname ${name}; hostname >/etc/hostname; echo 127.0.1.1 ${name} >>/etc/hosts
      id sshd >/dev/null 2>&1 || useradd --system sshd; usermod --password '*' root; mkdir -p /var/empty
      rm -f /root/.bashrc
      ssh-keygen -q -N '' -t ed25519 -f /etc/ssh/host; systemctl enable --now test-sshd; cat /etc/ssh/host.pub`);
    await this.laptop.ok(`echo ${node.address} ${name} >>/etc/hosts; echo ${name} ${hostKey} >>/root/.ssh/known_hosts`);
    await this.laptop.until(`ssh root@${name} true`);
  }
}

/** Servers for the tests of the enclosing `describe`. They show their journals if one fails. */
export function useServers(count: number): Servers {
  const servers = new Servers(useLab(), count);
  beforeEach(({ onTestFailed }) =>
    onTestFailed(async () => {
      for (const node of servers.nodes) await node.showJournal();
    }),
  );
  return servers;
}
