import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';

import { beforeAll, beforeEach, expect, it } from 'vitest';

import { useLab } from '../support/lab/lab.js';
import { Program } from '../support/lab/program.js';
import { makeTraefik, SITE_IMAGE, TRAEFIK_IMAGE } from '../support/proxy/proxy-lab.js';
import { requires, TCPDUMP } from '../support/runner/requirements.js';
import { Server } from './server.js';
import { inTask, prepareShop } from './shop.js';
import { SLOW, withRetries, Workstation } from './workstation.js';

const REQUESTS = 5;
const repeated = (command: string): string => `for _ in ${'x '.repeat(REQUESTS)}; do ${command}; done`;
const answers = (text: string): string => Array.from({ length: REQUESTS }, () => text).join('\n');

/** It needs more than a hundred packets of the full size. */
const BODY_BYTES = 200_000;
const MAKE_BODY = `head -c ${BODY_BYTES} /dev/zero >body`;
const BODY_SUM = `${hash('md5', Buffer.alloc(BODY_BYTES))}  -`;
const REINSTALL = 'DEBIAN_FRONTEND=noninteractive apt-get install --quiet --yes --reinstall';
const DOMAIN = 'shop.example.org';
const ROWS = 1_000;
/** For the tests that set up servers, which takes three long steps. */
const INSTALLATION = { timeout: 3 * SLOW.timeoutMs };

const NEEDS = {
  root: true,
  netns: true,
  newestClients: true,
  postgres: true,
  https: true,
  virtualMachines: ['amd64', 'arm64'],
} as const;

requires(NEEDS)('a swarm on Debian 13', () => {
  const lab = useLab();
  let site: Parameters<typeof Server.boot>[2];
  let workstation: Workstation;
  let node1: Server;
  let node2: Server;
  let servers: readonly Server[] = [];

  const until = (script: string): Promise<string> => withRetries(script, () => workstation.ok(script));
  const sql = (text: string): string => inTask('shop_db', `psql -Atc '${text}'`);

  /** Returns a later report of the doctor: when the command's own looks, an emulated server has no networks yet. */
  async function addWorker({ name }: Server): Promise<string> {
    expect(await workstation.ok(`swarmctl node add root@${name}`)).toContain('it is a node of the swarm');
    const checked = async (): Promise<string> => {
      const { stdout } = await workstation.run('swarmctl cluster doctor');
      if (!stdout.includes('Paths between nodes: 2 of 2 checked')) throw new Error(stdout);
      return stdout;
    };
    return withRetries('the check of all paths', checked);
  }

  /** After a first answer, none may fail. */
  async function expectPublished(at: readonly Server[], port: number, text: string): Promise<void> {
    for (const { address } of at) {
      const request = `curl --silent --show-error --max-time 30 http://${address}:${port}`;
      await until(request);
      expect(await workstation.ok(repeated(request))).toBe(answers(text));
    }
  }

  async function expectSums(origin: string, flags = ''): Promise<void> {
    const post = `curl --silent --show-error ${flags} --header Expect: --data-binary @body ${origin}/cgi-bin/sum`;
    expect(await workstation.ok(`${MAKE_BODY}; ${repeated(post)}`), origin).toBe(answers(BODY_SUM));
  }

  beforeAll(async () => {
    workstation = await Workstation.create(lab);
    site = { lab, workstation, lan: await lab.network() };
    servers = [node1, node2] = await Promise.all([
      Server.boot('node1', 'amd64', site),
      Server.boot('node2', 'amd64', site),
    ]);
  });

  beforeEach(({ onTestFailed }) =>
    onTestFailed(async () => {
      for (const server of servers) if (server.isRunning) await server.showJournal();
    }),
  );

  it('is made by node add, and encrypts its networks', INSTALLATION, async () => {
    const engine = await node1.ok("docker info --format '{{.CgroupDriver}} {{.CgroupVersion}} {{.SecurityOptions}}'");
    expect(engine).toMatch(/^systemd 2 .*apparmor/);
    // The server that is not being added has time to take an image.
    const [said] = await Promise.all([
      workstation.ok('swarmctl node add root@node1 --init'),
      prepareShop(lab, workstation.home, node2),
    ]);
    expect(said).toContain('encrypting');
    const traefik = await readFile(await makeTraefik(lab.makeDirectory()));
    const [report] = await Promise.all([addWorker(node2), node1.ok(`docker import - ${TRAEFIK_IMAGE}`, traefik)]);
    expect(report).not.toMatch(/CRITICAL|nothing passes/);
  });

  it('deploys a Compose project', async () => {
    expect(await workstation.ok('swarmctl stack deploy --yes shop')).toContain('shop is deployed');
  });

  it('carries requests by name and virtual address in ESP, also large ones', async () => {
    const args = ['-l', '-n', '-q', '--immediate-mode', '-i', node2.device, 'esp or udp port 4789'];
    const wire = lab.keep(new Program({ name: 'tcpdump', command: TCPDUMP, args }));
    wire.start();
    await wire.waitForOutput(/listening on/);
    const format = '{{range .Endpoint.VirtualIPs}}{{println .NetworkID .Addr}}{{end}}';
    const address = await workstation.ok(`docker service inspect --format '${format}' shop_web |
      grep "$(docker network inspect --format '{{.ID}}' shop_default)" | tr ' /' '\\n\\n' | sed -n 2p`);
    const inClient = (script: string): Promise<string> => node1.ok(inTask('shop_client', `sh -ec '${script}'`));
    for (const host of ['web', 'tasks.shop_web', address]) {
      expect(await inClient(repeated(`wget -qO- http://${host}`)), host).toBe(answers('node2'));
    }
    const head = `POST /cgi-bin/sum HTTP/1.0\\r\\nContent-Length: ${BODY_BYTES}\\r\\n\\r\\n`;
    expect(await inClient(`${MAKE_BODY}; { printf "${head}"; cat body; } | nc web 80`)).toContain(BODY_SUM);
    await wire.stop();
    expect(wire.output.match(/ESP/g)?.length).toBeGreaterThan(BODY_BYTES / 1_500);
    expect(wire.output).not.toContain('.4789:');
  });

  it('answers at the published port of every node, also large requests', async () => {
    await expectPublished(servers, 8080, 'node2');
    for (const { address } of servers) await expectSums(`http://${address}:8080`);
  });

  it('answers over HTTPS through its proxy, from another node', async () => {
    // Without --detach, the CLI polls the emulated manager, whose engine needs that time for health checks.
    await workstation.ok(`swarmctl proxy enable --image ${TRAEFIK_IMAGE} --acme-directory none --constraint node.role==manager
      openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=shop -addext subjectAltName=DNS:${DOMAIN} -keyout key -out cert
      swarmctl certificate add --cert cert --key key
      docker service update --detach --label-add com.swarmkit.host=${DOMAIN} shop_web`);
    const flags = `--cacert cert --resolve ${DOMAIN}:443:${node1.address}`;
    await until(`curl --fail ${flags} https://${DOMAIN}`);
    await expectSums(`https://${DOMAIN}`, flags);
    // Its health checks would take most of an emulated processor.
    await workstation.ok('swarmctl proxy disable --force');
  });

  it('lets a database take 25 s to stop at a reboot', async () => {
    await node2.until(sql(`create table t as select generate_series(1, ${ROWS})`));
    await node2.reboot();
    expect(await node2.until(sql('select count(*) from t'))).toBe(`${ROWS}`);
    const log = await node2.ok('docker logs $(docker ps --quiet --filter name=shop_db) 2>&1');
    expect(log).toContain('database system was shut down at');
    await expectPublished(servers, 8080, 'node2');
  });

  it('outlasts a reinstall of Docker, and the restart that Debian leaves to the operator', async () => {
    await node1.ok(`${REINSTALL} ./docker.io_*.deb`);
    expect(await node1.ok(inTask('shop_client', 'wget -qO- http://web'))).toBe('node2');
    await node1.ok('systemctl restart docker');
    await node1.until(inTask('shop_client', 'wget -qO- http://web'));
    await expectPublished(servers, 8080, 'node2');
  });

  it('stays unlocked when needrestart restarts the users of a new libc', async () => {
    const pids = async (): Promise<readonly string[]> =>
      (await node1.ok('systemctl show --value --property MainPID swarmd systemd-resolved')).split(/\s+/);
    await workstation.ok('docker swarm update --autolock');
    const [swarmd, other] = await pids();
    // This is Ubuntu's setting.
    await node1.ok(`NEEDRESTART_MODE=a ${REINSTALL} ./libc6_*.deb`);
    expect(await pids()).toEqual([swarmd, expect.not.stringMatching(`^${other}$`)]);
    expect(await workstation.ok("docker node ls --format '{{.Status}}'")).toBe('Ready\nReady');
    await expectPublished(servers, 8080, 'node2');
  });

  it('keeps the limited tasks of the process executor in the group of its unit', async () => {
    await workstation.ok('docker service scale --detach shop_db=0');
    await node2.ok('docker swarm leave; swarmd setup --undo; rm -r /var/lib/swarmd; swarmd setup --executor process');
    await node2.until('swarmctl node ls');
    const create = 'swarmctl service create --detach --image none --memory-limit 32m --command sleep --args 1d --name';
    const swapLimits = 'cat /sys/fs/cgroup/system.slice/swarmd.service/swarmkit-ts/*/memory.swap.max | xargs';
    await node2.ok(`${create} first`);
    const pid = await node2.until('pgrep --full "sleep 1d$"');
    await node2.ok('systemctl restart swarmd');
    await node2.until(`${create} second`);
    expect(await node2.until('[ $(pgrep --count --full "sleep 1d$") = 2 ]; pgrep --oldest -f "sleep 1d$"')).toBe(pid);
    expect(await node2.ok(swapLimits)).toBe('33554432 33554432');
    expect(await node2.ok('swarmd setup --undo >&2; pgrep --count --full "sleep 1d$" || true')).toBe('0');
  });

  it('takes a worker with arm64, which runs a container', INSTALLATION, async () => {
    await node2.powerOff();
    await workstation.ok(`swarmctl node rm --force node2 2>refusal ||
      swarmctl node rm --force node2 --lose "$(sed -n 's/.*--lose //p' refusal)"`);
    const node3 = await Server.boot('node3', 'arm64', site);
    servers = [node1, node3];
    // The doctor rightly misses node2 and the proxy.
    expect(await addWorker(node3)).not.toContain('nothing passes');
    const flags = '--detach --no-resolve-image --constraint node.platform.arch==aarch64 --network shop_default';
    const serve = 'uname -m >/tmp/index.html; exec httpd -f -h /tmp';
    await workstation.ok(`docker service create ${flags} --name arm -p 8081:80 ${SITE_IMAGE} sh -c '${serve}'`);
    await expectPublished(servers, 8081, 'aarch64');
    expect(await node1.ok(inTask('shop_client', 'wget -qO- http://arm'))).toBe('aarch64');
  });
});
