import { readFileSync } from 'node:fs';

import { expect } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { commandLine } from '../../../src/base/index.js';
import { DEFAULT_SETTINGS } from '../../../src/features/proxy/model/index.js';
import { DockerCli } from '../engines/docker-cli.js';
import { ROOT } from '../installation/package.js';
import { waitFor } from '../lab/wait.js';
import { eventually } from '../networks/probes.js';
import { makeTraefik } from '../proxy/proxy-lab.js';
import { CLIS, MINIO, NEWEST_PLUGINS, PATRONI_BASE } from '../runner/requirements.js';
import { importRestic } from '../images/restic-image.js';
import type { Servers } from '../installation/servers.js';
import type { SystemdMachine } from '../installation/systemd-machine.js';
import { Customer, RECOVERY } from './customer.js';

export const PREVIEW = 'shop-pr-1';
export const PREVIEW_HOST = `${PREVIEW}.shop.test`;

const PROJECT = '/root/shop-ha';
const CERTIFICATE = '/root/shop.pem';
/** The laptop runs the storage. */
const STORAGE = '198.51.100.9:9000';
const STORAGE_USER = 'shop';
const STORAGE_SECRET = 'the-secret-key';

const LIST_DATABASE = "docker ps --quiet --filter 'name=^shop_db[123][.]'";
const IS_PRIMARY = 'curl --fail --silent http://127.0.0.1:8008/primary';

const VARIABLES = `DB_PASSWORD='change$me'
SHOP_DOMAIN=shop.test
S3_URL=http://${STORAGE}/uploads
S3_REGION=us-east-1
S3_KEY_ID=${STORAGE_USER}
S3_SECRET=${STORAGE_SECRET}
`;

const RESTIC_ENV = `RESTIC_REPOSITORY=s3:http://${STORAGE}/prod
RESTIC_PASSWORD=sesame
AWS_ACCESS_KEY_ID=${STORAGE_USER}
AWS_SECRET_ACCESS_KEY=${STORAGE_SECRET}
`;

/** The image on which the application is built. Debian publishes it anew every few weeks. */
export const MOVING_BASE = 'debian:13';
/** The images on which the example builds. The lab has no registry, so one stand-in gets all these names. */
const BASES = ['app', 'etcd', 'patroni'].flatMap(
  (folder) => readFileSync(`${ROOT}examples/shop-ha/${folder}/Dockerfile`, 'utf8').match(/(?<=^FROM ).+/gm) ?? [],
);

/** The lab has no CA, so the site gets a certificate of its own. */
const GUIDE = readFileSync(`${ROOT}docs/operate/high-availability.md`, 'utf8')
  .replaceAll('shop.example.org', 'shop.test')
  .replaceAll(
    'proxy enable',
    `$& --acme-directory none && swarmctl certificate add --cert ${CERTIFICATE} --key /root/shop.key`,
  );

/** One line with its continuations. */
const COMMAND = /^(?:.*\\\n)*.+/gm;

/** The commands of a section of the guide, in order. */
export function commandsOf(heading: string): readonly string[] {
  const section = GUIDE.split('\n## ').find((text) => text.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`the guide has no section "${heading}"`);
  return [...section.matchAll(/```sh\n([^]*?)```/g)].flatMap(([, block]) => block?.match(COMMAND) ?? []);
}

interface PatroniMember {
  readonly role: string;
  readonly state: string;
  /** The bytes of the primary's log that a standby lacks. */
  readonly lag?: number | 'unknown';
}

/** examples/shop-ha on servers with systemd, and the laptop of a user who follows the guide. */
export class Shop {
  /** The servers that belong to the swarm. */
  nodes: readonly SystemdMachine[] = [];
  /** The commands so far that change the user's shell. */
  #shell = `export PATH="${ROOT}bin:$PATH" SWARM_CONTEXT=prod DOCKER_CONTEXT=prod; cd ${PROJECT}`;
  #traefik = '';
  #customers = 0;

  constructor(private readonly servers: Servers) {}

  /** Does what the guide asks for first: the tutorial's swarm, a copy of the example, and its settings. */
  async prepare(): Promise<void> {
    const { lab, laptop } = this.servers;
    await this.servers.start(true);
    this.#traefik = await makeTraefik(lab.makeDirectory('traefik'));
    this.nodes = [...this.servers.nodes];
    for (const node of this.nodes) {
      await this.#importPublicImages(node);
      await node.ok(`docker import --change 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin' ${PATRONI_BASE} ${MOVING_BASE}
        for name in ${BASES.join(' ')}; do docker tag ${MOVING_BASE} $name; done`);
    }
    await laptop.ok(`mkdir -p ~/.docker && ln -s ${NEWEST_PLUGINS} ~/.docker/cli-plugins
      cp -R ${ROOT}examples/shop-ha ${PROJECT}
      openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 90 -subj /CN=shop.test \\
        -addext subjectAltName=DNS:shop.test,DNS:${PREVIEW_HOST} -keyout /root/shop.key -out ${CERTIFICATE}
      echo cacert = ${CERTIFICATE} >>/root/.curlrc
      echo ${this.node(1).address} shop.test >>/etc/hosts
      mkdir -p /var/lib/docker/s3/uploads
      systemd-run --unit s3 -E HOME=/root -E MINIO_ROOT_USER=${STORAGE_USER} -E MINIO_ROOT_PASSWORD=${STORAGE_SECRET} \\
        -E MINIO_BROWSER=off -E MINIO_UPDATE=off ${MINIO} server --address ${STORAGE} /var/lib/docker/s3`);
    await laptop.write(`${PROJECT}/.env`, VARIABLES);
    await laptop.write('/root/restic.env', RESTIC_ENV);
    await this.run(`swarmctl node add root@node1 --init
      swarmctl node add root@node2 --manager
      swarmctl node add root@node3 --manager`);
  }

  /** Starts a server that has none of the project's images. */
  async addServer(): Promise<SystemdMachine> {
    const node = await this.servers.addServer();
    await this.#importPublicImages(node);
    return node;
  }

  node(number: number): SystemdMachine {
    const node = this.servers.nodes[number - 1];
    if (node === undefined) throw new Error(`there is no node${number}`);
    return node;
  }

  without(lost: SystemdMachine): readonly SystemdMachine[] {
    return this.nodes.filter((node) => node !== lost);
  }

  /** Runs a script on the laptop, in the project's folder. */
  run(script: string): Promise<string> {
    return this.servers.laptop.ok(`${this.#shell}\n${script}`);
  }

  /** Runs commands of the guide. A comment is the expected output. */
  async follow(commands: readonly string[]): Promise<void> {
    for (const command of commands) {
      const output = / # (.*)$/.exec(command)?.[1];
      if (command.startsWith('export ')) this.#shell += `\n${command}`;
      else if (output === undefined) await this.run(command);
      else expect(await this.run(command), command).toBe(output);
    }
  }

  /** Requests a path of the site through this server. */
  curl({ address }: SystemdMachine, path = '/', flags = '', host = 'shop.test'): Promise<string> {
    return this.run(`curl --silent --show-error --fail --connect-to ::${address}: ${flags} https://${host}${path}`);
  }

  startCustomer(nodes = this.nodes): Customer {
    return new Customer(this.servers, this.servers.laptop.path(CERTIFICATE), `order${++this.#customers}`, nodes);
  }

  /** The doctor's findings other than notes, as this server sees them. */
  async problems(node: SystemdMachine): Promise<readonly Finding[]> {
    const { stdout } = await node.run('swarmctl cluster doctor --json');
    const { findings } = JSON.parse(stdout) as { readonly findings: readonly Finding[] };
    return findings.filter(({ severity }) => severity !== 'note');
  }

  /** Waits until the doctor offers a command that begins like this, and returns it. */
  offered(beginning: string): Promise<string> {
    const find = async (): Promise<string> => {
      const problems = await this.problems(this.node(1));
      const commands = problems.flatMap(({ steps }) => steps.map(({ command = [] }) => commandLine(command)));
      const command = commands.find((line) => line.startsWith(beginning));
      if (command === undefined) throw new Error(problems.map(({ what, action }) => `${what}: ${action}`).join('\n'));
      return command;
    };
    return waitFor(`the doctor to offer ${beginning}`, find, RECOVERY);
  }

  async leader(): Promise<SystemdMachine> {
    for (const node of this.nodes) {
      if ((await node.ok("docker node inspect --format '{{.ManagerStatus.Leader}}' self")) === 'true') return node;
    }
    throw new Error('the swarm has no leader');
  }

  /** The ids of the containers of Patroni and etcd on these servers. */
  memberContainers(nodes = this.nodes): Promise<readonly string[]> {
    const list = "docker ps --quiet --filter 'name=^shop_(db|etcd)[123][.]' | sort | xargs";
    return Promise.all(nodes.map((node) => node.ok(list)));
  }

  /** Runs a script in this server's container of Patroni. */
  inDatabase(node: SystemdMachine, script: string): Promise<string> {
    return node.ok(`docker exec -i $(${LIST_DATABASE}) sh -e`, script);
  }

  /** The addresses of the servers whose container of Patroni has this text in its settings. */
  async configuredWith(text: string): Promise<readonly string[]> {
    const read = (node: SystemdMachine): Promise<string> =>
      waitFor(`a database on ${node.address}`, () => this.inDatabase(node, 'cat /etc/patroni.yml'), RECOVERY);
    const settings = await Promise.all(this.nodes.map(read));
    return this.nodes.filter((_, at) => settings[at]?.includes(text)).map(({ address }) => address);
  }

  async primary(): Promise<SystemdMachine> {
    for (const node of this.nodes) {
      const answer = await this.inDatabase(node, IS_PRIMARY).catch(() => undefined);
      if (answer !== undefined) return node;
    }
    throw new Error('the database has no primary');
  }

  /** The id of this server's container of Patroni, once that is healthy. */
  healthyDatabase(node: SystemdMachine): Promise<string> {
    const find = async () => (await node.ok(`${LIST_DATABASE} --filter health=healthy`)) || undefined;
    return waitFor(`a healthy database on ${node.address}`, find, RECOVERY);
  }

  /** Kills this server's container of Patroni. */
  async crashDatabase(node: SystemdMachine): Promise<void> {
    await node.ok(`docker kill $(${LIST_DATABASE})`);
  }

  /** What Patroni on this server knows of all members. */
  async members(node: SystemdMachine): Promise<readonly PatroniMember[]> {
    const cluster = await this.inDatabase(node, 'curl --fail --silent http://127.0.0.1:8008/cluster');
    return (JSON.parse(cluster) as { readonly members: readonly PatroniMember[] }).members;
  }

  /** Lets Patroni switch over to the member on this server. */
  async movePrimaryTo(node: SystemdMachine): Promise<void> {
    const switchOver = 'patronictl switchover --force --candidate "$(hostname)"';
    await eventually(
      async () => void (await this.inDatabase(node, `${IS_PRIMARY} || { ${switchOver}; ${IS_PRIMARY}; }`)),
      RECOVERY,
    );
    await this.isWhole();
  }

  /** Waits until each server has one healthy member of each group, and two of them stream from the third. */
  isWhole(): Promise<void> {
    const healthy =
      "docker ps --filter health=healthy --format '{{.Names}}' | grep -oE '^shop_(db|etcd)' | sort | xargs";
    return eventually(async () => {
      for (const node of this.nodes) expect(await node.ok(healthy), node.address).toBe('shop_db shop_etcd');
      const [first = this.node(1)] = this.nodes;
      const states = (await this.members(first)).map(({ role, state }) => `${role} ${state}`).sort();
      expect(states).toEqual(['leader running', 'quorum_standby streaming', 'quorum_standby streaming']);
    }, RECOVERY);
  }

  /** Cuts this server off from the others. Visitors still reach it. */
  async isolate(node: SystemdMachine): Promise<void> {
    const others = this.without(node)
      .map(({ address }) => address)
      .join();
    await node.ok(`nft 'table ip partition {
      chain in { type filter hook prerouting priority -500; ip saddr { ${others} } drop; }
      chain out { type filter hook postrouting priority -500; ip daddr { ${others} } drop; }
    }'`);
  }

  async reconnect(node: SystemdMachine): Promise<void> {
    await node.ok('nft delete table ip partition');
  }

  /** Limits what each server sends, until the result is disposed of or the server boots again. */
  async limitLinks(rate: string): Promise<AsyncDisposable> {
    const limit = `tc qdisc replace dev eth0 root tbf rate ${rate} burst 128kb latency 50ms`;
    for (const node of this.nodes) await node.ok(limit);
    return {
      [Symbol.asyncDispose]: async () => {
        for (const node of this.nodes) await node.run('tc qdisc delete dev eth0 root');
      },
    };
  }

  /** Prints what explains a failure. */
  async showState(): Promise<void> {
    const logs = `for name in $(docker ps --format '{{.Names}}' | grep ^shop_); do echo "--- $name"; docker logs --tail 25 $name; done`;
    for (const node of this.nodes) {
      const { stdout } = await node.run(`exec 2>&1; swarmctl cluster doctor || true; docker ps; ${logs}`);
      process.stderr.write(`=== ${node.address} ===\n${stdout}`);
    }
  }

  /** A server with a way out would pull them. */
  async #importPublicImages(node: SystemdMachine): Promise<void> {
    const { lab } = this.servers;
    const engine = new DockerCli(CLIS[0] ?? '', node.path('/run/docker.sock'), lab.makeDirectory('cli'));
    await importRestic(lab.makeDirectory('restic'), [engine]);
    await node.ok(`docker import - ${DEFAULT_SETTINGS.image}`, readFileSync(this.#traefik));
  }
}
