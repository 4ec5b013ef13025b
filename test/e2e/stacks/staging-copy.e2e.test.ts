import { mkdir, readFile, writeFile } from 'node:fs/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { isStandbyName } from '../../../src/features/data/model/restore-volumes.js';
import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { startPebble } from '../../support/proxy/pebble.js';
import { eventually } from '../../support/networks/probes.js';
import { ask, type Door } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE } from '../../support/proxy/proxy-lab.js';
import { requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const SITE = 'https://staging.test';

const project = (directory: string): string => `
x-common: &common { image: '${SITE_IMAGE}', restart: always, stop_grace_period: 1s, command: sleep 9999 }
services:
  web:
    <<: *common
    command: sh -c 'echo start >>/data/index.html; exec httpd -f -h /data'
    volumes: [data:/data]
    secrets: [users]
    deploy:
      update_config: { monitor: 200ms }
      labels:
        com.swarmkit.host: staging.test
        com.swarmkit.host.redirect: www.staging.test
        com.swarmkit.host.auth: users
  files:
    <<: *common
    volumes: [outside:/outside, shared:/shared, bound:/bound, ./uploads:/uploads]
    deploy: { placement: { constraints: [node.hostname==n1] }, update_config: { monitor: 200ms } }
  cache:
    <<: *common
    volumes: [cache:/cache]
    deploy: { mode: global, update_config: { monitor: 200ms } }
volumes:
  data: { labels: { com.swarmkit.standby: 'off' } }
  cache: {}
  shared: {}
  outside: { external: true, name: staging_outside }
  bound: { driver_opts: { type: none, o: bind, device: '${directory}/bound' } }
secrets: { users: { file: users.txt } }
`;

requires(PROXY_LAB)('a staging copy', () => {
  describe('on two nodes', () => {
    const lab = useLab();
    const directory = lab.makeDirectory();
    let swarm: ProxyLab;
    let doors: readonly Door[];

    async function deploy(users: string): Promise<string> {
      await writeFile(`${directory}/users.txt`, users);
      return swarm.swarmctl(`stack deploy staging --yes --file ${directory}/compose.yaml`);
    }

    const expectAnswer = (auth: string, answer: object, url = SITE) =>
      eventually(async () => {
        for (const door of doors) expect(await ask(door, url, { auth })).toMatchObject(answer);
      }, HEAVY);
    const volumes = () =>
      Promise.all(
        swarm.hosts.map(async ({ docker }) =>
          (await docker.ok(words('volume ls -q')))
            .split('\n')
            .filter((name) => name !== '' && !isStandbyName(name))
            .sort(),
        ),
      );

    beforeAll(async () => {
      swarm = await ProxyLab.start(lab, ['manager', 'worker']);
      const pebble = await startPebble(lab, lab.makeDirectory(), swarm.lan.address, swarm.manager.namespace.address);
      const ca = await readFile(pebble.issuingRoot, 'utf8');
      doors = swarm.hosts.map(({ namespace: { address } }) => ({ address, ca }));
      await swarm.enable(
        `--acme-directory ${pebble.directory} --acme-root ${pebble.serverRoot} --subnet 10.200.0.0/20`,
      );
      await swarm.docker('volume create staging_outside');
      for (const folder of ['bound', 'uploads']) {
        await mkdir(`${directory}/${folder}`);
        await writeFile(`${directory}/${folder}/note`, 'kept');
      }
      await writeFile(`${directory}/compose.yaml`, project(directory));
    });

    it('needs the password from its secret, also after a change and a rollback', async () => {
      await expect(deploy('tea')).rejects.toThrow(/line\s+1\s+of\s+the\s+secret/);
      expect(await deploy('ann:tea')).toContain('staging_web:80 with basic auth');
      await expectAnswer('ann:tea', { status: 200, body: 'start\n' });
      await expectAnswer('', { status: 401 });
      await expectAnswer('', { location: `${SITE}/a` }, 'https://www.staging.test/a');
      await deploy('ann:milk');
      await expectAnswer('ann:milk', { status: 200 });
      await expectAnswer('ann:tea', { status: 401 });
      await swarm.swarmctl('stack rollback staging --yes');
      await expectAnswer('ann:tea', { status: 200 });
    });

    it('is removed with its own data on all nodes, and with no other data', async () => {
      const hasIt = (await volumes())[0]?.includes('staging_data');
      await swarm.swarmctl(`data move staging_data --to ${hasIt ? 'n2' : 'n1'}`);
      await swarm.docker(
        `service create -d --no-resolve-image --name reader --replicas 0 --mount src=staging_shared,dst=/s ${SITE_IMAGE}`,
      );
      await swarm.docker('create --name holder --volume staging_data:/d busybox true');
      const before = await volumes();
      const { stderr } = await swarm.trySwarmctl('stack rm --volumes staging');
      expect(stderr).toContain('delete volume staging_data on n1, n2 (last backup: no job)');
      expect([stderr, await volumes()]).toEqual([expect.stringContaining('confirm with --yes'), before]);
      await expect(swarm.swarmctl('stack rm --volumes --yes staging')).rejects.toThrow('container holder mounts');
      await swarm.docker('rm holder');
      expect(await swarm.swarmctl('stack rm --volumes --yes staging')).toContain('removed volume staging_data');
      expect(await volumes(), stderr).toEqual([
        ['staging_bound', 'staging_folder.uploads', 'staging_outside', 'staging_shared'],
        [],
      ]);
      for (const folder of ['bound', 'uploads'])
        expect(await readFile(`${directory}/${folder}/note`, 'utf8')).toBe('kept');
    });

    it('starts empty when it is deployed again', async () => {
      await deploy('ann:tea');
      await expectAnswer('ann:tea', { status: 200, body: 'start\n' });
    });
  });
});
