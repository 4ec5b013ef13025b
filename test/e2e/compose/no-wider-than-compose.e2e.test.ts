import { chown, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { isStandbyName } from '../../../src/features/data/model/restore-volumes.js';
import { RestoreProject } from '../../support/backups/restore-project.js';
import type { Case } from '../../support/compose-comparison/case.js';
import { fileOf } from '../../support/compose-comparison/project.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { MACHINES } from '../../support/installation/machines.js';
import { useLab } from '../../support/lab/lab.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';
import { eventually, OUTSIDE } from '../../support/networks/probes.js';
import { NEWEST_CLI, requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Host } from '../../support/traffic/host.js';

const QUICK = { update_config: { monitor: '1s' }, restart_policy: { delay: '1s' } };
const on = (node: string) => ({ ...QUICK, placement: { constraints: [`node.hostname==${node}`] } });

requires({ ...MACHINES, newestClients: true })("a project's defaults", () => {
  const lab = useLab();
  let m1: Host;
  let w1: Host;

  const projectOf = (tried: Case) => RestoreProject.withFile(lab, fileOf([tried]));
  const rewrite = ({ directory }: RestoreProject, tried: Case) =>
    writeFile(`${directory}/compose.yaml`, JSON.stringify(fileOf([tried])));
  const deploy = (project: RestoreProject, line: string) => project.swarmctl(m1.swarmd, `stack deploy ${line}`);
  const containerOf = ({ docker }: Host, service: string): Promise<string> =>
    waitFor(`${service} to run`, async () => (await docker.ok(words(`ps -q -f name=${service}`))) || false, HEAVY);
  const run = async (host: Host, service: string, script: string, ...flags: string[]): Promise<string> =>
    host.docker.ok(['exec', ...flags, await containerOf(host, service), 'sh', '-c', script]);

  beforeAll(async () => {
    const network = await lab.network();
    m1 = await Host.start(lab, 'm1', await network.namespace(), SWARMD, ['--listen-users', ':2376']);
    w1 = await Host.start(lab, 'w1', await network.namespace(), SWARMD);
    const { address } = m1.namespace;
    await m1.docker.ok(words(`swarm init --advertise-addr ${address}`));
    const token = await m1.docker.ok(words('swarm join-token -q worker'));
    await w1.docker.ok(words(`swarm join --token ${token} ${address}`));
  }, HEAVY.timeoutMs);

  it("open a database's port only on its node, also after an update, a move and the routing mesh", async () => {
    const database = (version: number, more = {}): Case => ({
      services: {
        db: {
          command: [
            'sh',
            '-c',
            `touch /data/index.html; echo ${version} $(wc -l </data/index.html) >>/data/index.html; exec httpd -f -p 5432 -h /data`,
          ],
          stop_signal: 'SIGKILL',
          ports: ['5432:5432', '0.0.0.0:15432:5432'],
          volumes: ['data:/data'],
          deploy: { ...QUICK, ...more },
        },
      },
      top: { volumes: { data: {} } },
    });
    const pages = () => Promise.all([m1, w1].map((host) => OUTSIDE.output(`page ${host.namespace.address} 5432`)));
    const answersOnlyOn = (home: Host, text: string) =>
      eventually(async () => {
        expect(await pages()).toEqual([m1, w1].map((host) => (host === home ? text : 'nothing')));
      }, HEAVY);
    const project = await projectOf(database(1));
    const result = await deploy(project, 'shop --yes');
    const [home, other] = result.includes('shop_db:5432 (on m1)') ? [m1, w1] : [w1, m1];
    await answersOnlyOn(home, '1 0');
    await rewrite(project, database(2));
    await deploy(project, 'shop --yes');
    await answersOnlyOn(home, '2 1');
    await swarmctl(m1.swarmd, words(`data move shop_data --to ${other.name}`));
    await answersOnlyOn(other, '2 2');

    await rewrite(project, database(3, { endpoint_mode: 'vip' }));
    await deploy(project, 'shop --yes');
    await eventually(async () => expect(await pages()).toEqual(['3 3', '3 3']), HEAVY);
    await rewrite(project, database(3));
    await expect(deploy(project, 'shop --yes')).rejects.toThrow(/is\s+open\s+on\s+every\s+node/);
    await deploy(project, 'shop --yes --new-defaults');
    await answersOnlyOn(other, '3 4');
  });

  it('keep a private file private, and readable for its service from any checkout', async () => {
    const reader = (user: string) => ({ user, secrets: ['key'], stop_signal: 'SIGKILL', deploy: on('m1') });
    const tried = {
      services: { app: reader('nobody'), root: reader('0') },
      top: { secrets: { key: { file: './key' } } },
    };
    const [local, remote] = [await projectOf(tried), await projectOf(tried)];
    const giveTo = async ({ directory }: RestoreProject, uid: number): Promise<void> => {
      await writeFile(`${directory}/key`, 'word', { mode: 0o600 });
      await chown(`${directory}/key`, uid, uid);
    };
    const readers = async (service: string): Promise<string> => {
      const read = (user: string) => run(m1, service, `! cat /run/secrets/key >/dev/null 2>&1 || id -u`, '-u', user);
      return (await Promise.all(['0', '501', '65534'].map(read))).filter(Boolean).join();
    };
    await giveTo(local, 65_534);
    await deploy(local, 'here --yes');
    expect([await readers('here_app'), await readers('here_root')]).toEqual(['0,65534', '0,65534']);

    const keys = `${lab.makeDirectory()}/ci`;
    await swarmctl(m1.swarmd, words(`user add ci --role deploy --stack away --out ${keys}`));
    const tls = `ca=${keys}/ca.pem,cert=${keys}/cert.pem,key=${keys}/key.pem`;
    const context = words(`context create ci --docker host=tcp://${m1.namespace.address}:2376,${tls}`);
    expect(await runCommand(NEWEST_CLI, context, { env: { DOCKER_CONFIG: remote.directory } })).toMatchObject({
      code: 0,
    });
    await giveTo(remote, 501);
    await deploy(remote, 'away --context ci --yes');
    expect([await readers('away_app'), await readers('away_root')]).toEqual(['0,65534', '0,501']);
    await giveTo(remote, 1001);
    expect((await deploy(remote, 'away --context ci --plan --verbose')).match(/service .*: stays/g)).toHaveLength(2);
  });

  it('set the files outside volumes aside after a crash and a reboot, but not after an update', async () => {
    const notes = (version: number): Case => {
      const service = { environment: { VERSION: `${version}` }, stop_signal: 'SIGKILL', deploy: on('w1') };
      return { services: { app: service, tidy: { ...service, command: ['sleep', '9999'] } } };
    };
    const copies = async () =>
      (await w1.docker.ok(words('volume ls -q -f name=notes_')))
        .split('\n')
        .filter((name) => name !== '' && !isStandbyName(name));
    const read = (volume: string) => w1.docker.ok(words(`run --rm -v ${volume}:/old busybox cat /old/files/note`));
    const keeps = (...texts: string[]) =>
      eventually(async () => expect((await Promise.all((await copies()).map(read))).sort()).toEqual(texts), HEAVY);
    const project = await projectOf(notes(1));
    await deploy(project, 'notes --yes');
    await run(w1, 'notes_app', 'echo updated >/note');
    await rewrite(project, notes(2));
    await deploy(project, 'notes --yes');
    await run(w1, 'notes_app', 'echo crashed >/note');
    await w1.docker.ok(['kill', await containerOf(w1, 'notes_app')]);
    await keeps('crashed');
    expect(await swarmctl(m1.swarmd, words('data ls --old'))).toMatch(/notes_app\.1\.\w+\.swarmkit-old-/);
    await w1.docker.ok(['volume', 'rm', ...(await copies())]);

    await run(w1, 'notes_app', 'echo rebooted >/note');
    await run(w1, 'notes_tidy', 'mkdir -p /tmp; touch /tmp/pid');
    await w1.cutPower();
    const isDown = async () => (await m1.docker.ok(words('node ls'))).includes('Down');
    await waitFor('the node to be down', isDown, HEAVY);
    await w1.boot();
    await keeps('rebooted');
    expect(await run(w1, 'notes_app', 'ls /')).not.toContain('note');
  });
});
