import { readFileSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import { DEFAULT_SETTINGS } from '../../src/features/proxy/model/index.js';
import { makeCertificate } from '../support/lab/certificate.js';
import { DockerCli } from '../support/engines/docker-cli.js';
import { ROOT } from '../support/installation/package.js';
import { importPostgres } from '../support/images/postgres-image.js';
import { makeTraefik } from '../support/proxy/proxy-lab.js';
import { CLIS, MINIO, NEWEST_PLUGINS, PEBBLE } from '../support/runner/requirements.js';
import { importRestic } from '../support/images/restic-image.js';
import { onServers, useServers } from '../support/installation/servers.js';

/** The laptop runs the CA and the storage. */
const LAPTOP = '198.51.100.9';
const KEYS = `RESTIC_REPOSITORY=s3:http://${LAPTOP}:9000/prod
RESTIC_PASSWORD=sesame
AWS_ACCESS_KEY_ID=backups
AWS_SECRET_ACCESS_KEY=the-secret-key
`;
const PAGE = readFileSync(`${ROOT}docs/start/tutorial.md`, 'utf8')
  .replaceAll('shop.example.org', 'shop.test')
  .replaceAll('proxy enable', `$& --acme-directory https://${LAPTOP}:14000/dir --acme-root /root/ca.pem`);
const LONG_WAIT = { timeout: 240_000, interval: 1_000 };

/** A command with a here-document, or one line with its continuations. */
const COMMAND = /^.*<<'END'\n[^]*?^END$|^(?:.*\\\n)*.+/gm;
/** It needs a registry. The checkout has had `npm ci`, and the laptop has made the packages. */
const BUILD = 'npm ci && npm run package';

/** Without the containers of backups. */
const LASTING = 'docker ps --quiet --filter health=healthy';

onServers('the tutorial', () => {
  const servers = useServers(3);
  const { lab, laptop, nodes } = servers;
  const unread = PAGE.split('\n## ').slice(1);
  /** The commands so far that change the user's shell. */
  let shell = `cd ${ROOT}`;

  const run = (command: string): Promise<string> => laptop.ok(`${shell}\nexec 2>&1\n${command}`);

  /** Runs the commands of the next section, and returns what they printed. A comment is `fails`, or the output. */
  async function follow(heading: string): Promise<string> {
    const section = unread.shift() ?? '';
    expect(section.split('\n')[0]).toBe(heading);
    const printed: string[] = [];
    for (const command of [...section.matchAll(/```sh\n([^]*?)```/g)].flatMap(([, all]) => all?.match(COMMAND) ?? [])) {
      const output = / # (.*)$/.exec(command)?.[1];
      if (/^(export|unset|cd) /.test(command)) shell += `\n${command}`;
      else if (output === 'fails') printed.push(await run(`! ${command}`));
      else if (output !== undefined) await expectOutput(command, output);
      else if (command !== BUILD) printed.push(await run(command));
    }
    return printed.join('\n');
  }

  async function expectOutput(script: string, output: string): Promise<void> {
    await expect.poll(() => laptop.ok(`${shell}\n${script}`), { ...LONG_WAIT, message: script }).toBe(output);
  }

  async function importImages(): Promise<void> {
    const engines = nodes.map(
      (node) => new DockerCli(CLIS[0] ?? '', node.path('/run/docker.sock'), lab.makeDirectory('cli')),
    );
    await importRestic(lab.makeDirectory('restic'), engines);
    await importPostgres('postgres:17', lab.makeDirectory('pg'), engines);
    const traefik = readFileSync(await makeTraefik(lab.makeDirectory('traefik')));
    for (const node of nodes)
      await node.ok(`docker import - ${DEFAULT_SETTINGS.image}; docker tag busybox busybox:musl`, traefik);
  }

  async function startCaAndStorage(): Promise<void> {
    const { cert, key } = await makeCertificate(lab.makeDirectory(), 'ca', LAPTOP);
    const listeners = { listenAddress: `${LAPTOP}:14000`, managementListenAddress: `${LAPTOP}:15000` };
    const pebble = {
      ...listeners,
      certificate: '/root/ca.pem',
      privateKey: '/root/ca.key',
      httpPort: 80,
      tlsPort: 443,
    };
    await laptop.write(pebble.certificate, readFileSync(cert, 'utf8'));
    await laptop.write(pebble.privateKey, readFileSync(key, 'utf8'));
    await laptop.write('/root/pebble.json', JSON.stringify({ pebble }));
    await laptop.ok(`echo ${nodes[0]!.address} shop.test >>/etc/hosts
      systemd-run --unit ca -E PEBBLE_VA_NOSLEEP=1 ${PEBBLE} -config /root/pebble.json
      systemd-run --unit s3 -E HOME=/root -E MINIO_ROOT_USER=backups -E MINIO_ROOT_PASSWORD=the-secret-key \\
        -E MINIO_BROWSER=off -E MINIO_UPDATE=off ${MINIO} server --address ${LAPTOP}:9000 /var/lib/docker/s3`);
    await laptop.until(`curl --fail --cacert /root/ca.pem --output /root/root.pem https://${LAPTOP}:15000/roots/0`);
    await laptop.ok('echo cacert = /root/root.pem >>/root/.curlrc');
  }

  const expectThreeManagers = (): Promise<void> =>
    expectOutput(
      "docker node ls --format '{{.Status}}:{{.ManagerStatus}}' | sort | xargs",
      'Ready:Leader Ready:Reachable Ready:Reachable',
    );

  const onEach = (script: string): Promise<readonly string[]> => Promise.all(nodes.map((node) => node.ok(script)));

  beforeAll(async () => {
    await servers.start();
    await laptop.ok(`mkdir -p ~/.docker && ln -s ${NEWEST_PLUGINS} ~/.docker/cli-plugins`);
    await importImages();
    await startCaAndStorage();
  }, 600_000);

  it('makes a swarm of three managers without Node.js', async () => {
    expect(await run('ssh root@node1 "command -v node npm" || echo none')).toBe('none');
    await follow('Prepare');
    expect(await follow('Create the swarm')).toMatch(
      /(NOT encrypted|encrypting).*Paths between nodes: 6 of 6 checked/s,
    );
    await expectThreeManagers();
  });

  it('deploys a Compose project, whose containers have limited logs', async () => {
    expect(await follow('Deploy a Compose project')).toContain('shop_pg');
    const limit = `docker ps --quiet | xargs -r docker inspect --format '{{index .HostConfig.LogConfig.Config "max-size"}}'`;
    expect((await onEach(limit)).join(' ').match(/\S+/g)).toEqual(['10m', '10m', '10m']);
  });

  it('serves a domain with a certificate', async () => {
    expect(await follow('Add a domain')).toContain('https://shop.test');
  });

  it('backs up the swarm and the database', async () => {
    await laptop.write('/root/swarm-tutorial/restic.env', KEYS);
    expect(await follow('Back up')).toContain('is backed up');
  });

  it('outlasts a failed migration, and rolls a typo back', async () => {
    expect(await follow('Roll back a bad deployment')).toMatch(/syntax error.*is rolled back/s);
  });

  it('restores the database of a machine without power', async () => {
    await follow('Lose a node');
    await nodes[2]!.cutPower();
    await expectOutput("curl -so /dev/null -w '%{http_code}' https://shop.test || true", '503');
    await expect.poll(() => run('swarmctl cluster doctor || true'), LONG_WAIT).toContain('data restore');
    await follow('Restore the database');
    await servers.boot(nodes[2]!);
    await expectThreeManagers();
    await expectOutput(
      "ssh root@node3 docker ps --filter health=healthy --format '{{.Names}}' | cut -d. -f1",
      'swarm-proxy',
    );
    await expectOutput('curl -s http://node3:8080 | tail -1', 'tea');
  });

  it('upgrades to a later build, and no request fails', async () => {
    await servers.makePackages();
    const [containers, builds] = [await onEach(LASTING), await onEach('cat /opt/swarmkit-ts/build.json')];
    const answers = await servers.countRequests(async () =>
      expect(await follow('Upgrade the swarm')).toContain('Upgraded 3 of 3'),
    );
    process.stderr.write(`answers during the upgrade: ${JSON.stringify(answers)}\n`);
    expect(answers).toEqual({ 'shop 1': expect.any(Number), tea: answers['shop 1'] });
    expect(await onEach(LASTING)).toEqual(containers);
    expect(await onEach('cat /opt/swarmkit-ts/build.json')).not.toContain(builds[0]);
    expect(await run('swarmctl node upgrade root@node1 root@node2 root@node3')).toContain('Nothing to do');
  });

  it('restores the lost swarm with its rows, and with its certificate although the CA is gone', async () => {
    await laptop.ok('systemctl stop ca');
    await follow('Restore everything');
    expect(await run('curl -s --data milk https://shop.test')).toBe('shop 1\ntea\nmilk');
  });

  it('ends with plain Docker', async () => {
    expect(await follow('Clean up')).toContain('removed volume shop_pg on node1');
    const state =
      "docker info --format '{{.Swarm.LocalNodeState}} {{.ContainersRunning}}'; ls -A /opt | grep swarm || true";
    expect(await onEach(state)).toEqual(['inactive 0', 'inactive 0', 'inactive 0']);
    expect(unread).toEqual([]);
  });
});
