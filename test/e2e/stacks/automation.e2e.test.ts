import { writeFileSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { nodeIs } from '../../support/lab/swarm.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { waitFor } from '../../support/lab/wait.js';

/** A stack with a cron job and a secret that may change. Its service prints `command` and the secret. */
const composeFile = (command: string): string => `
version: "3.9"
services:
  web:
    image: busybox
    command: sh -c 'echo ${command} $$(cat /run/secrets/db); exec sleep 1000'
    secrets: [db]
    stop_grace_period: 1s
    deploy:
      placement: { constraints: ["node.role == worker"] }
      update_config: { monitor: 200ms }
      labels: { com.swarmkit.stack.revisions: "10" }
  backup:
    image: busybox
    command: cat /run/secrets/db
    secrets: [db]
    deploy:
      replicas: 0
      placement: { constraints: ["node.role == worker"] }
      labels: { com.swarmkit.cron: "* * * * *" }
secrets:
  db: { file: ./db.txt, labels: { com.swarmkit.versions: "3" } }
`;

interface ServiceJson {
  readonly Spec: { readonly Name: string; readonly Labels: Readonly<Record<string, string>> };
}

requires({ root: true, dockerd: true, netns: true, cli: true })('labels for automation, with the stock CLI', () => {
  const lab = useLab();
  const cliPath = installedClis().at(-1)?.path ?? '';
  let docker: DockerCli;
  let manager: Swarmd;
  let directory = '';

  const deploy = async (command: string, data: string): Promise<void> => {
    writeFileSync(`${directory}/db.txt`, data);
    writeFileSync(`${directory}/stack.yml`, composeFile(command));
    await docker.ok(words(`stack deploy --resolve-image never --compose-file ${directory}/stack.yml shop`));
  };
  const runs = async (): Promise<readonly string[]> => {
    const filters = encodeURIComponent('{"label":["com.swarmkit.cron.of=shop_backup"]}');
    const services = await docker.engine.json<readonly ServiceJson[]>('GET', `/services?filters=${filters}`);
    return services.map(({ Spec }) => Spec.Name).sort();
  };
  const prints = (service: string, text: string): Promise<unknown> =>
    waitFor(`${service} to print ${text}`, async () =>
      (await docker.ok(['service', 'logs', '--raw', service])).includes(text),
    );

  beforeAll(async () => {
    directory = lab.makeDirectory('stack');
    const network = await lab.network();
    manager = lab.swarmd('manager');
    await manager.start();
    docker = lab.cli(cliPath, manager);
    const flags = await lab.initFlags(network.address);
    await docker.ok(['swarm', 'init', ...flags]);
    const { name: netns } = await network.namespace();
    const worker = await lab.dockerd('worker', { netns });
    const token = await docker.ok(['swarm', 'join-token', '--quiet', 'worker']);
    await lab.cli(cliPath, worker).ok(['swarm', 'join', '--token', token, flags.at(-1) ?? '']);
    await nodeIs(docker, 'worker', 'Ready');
    await deploy('first', 'one');
  });

  it('are refused if invalid, and cause a warning if unknown', async () => {
    const create = words('service create --detach --replicas 0 --name a');
    expect(await docker.refused([...create, '--label', 'com.swarmkit.cron=0 3 31 2 *', 'busybox'])).toContain(
      'label com.swarmkit.cron="0 3 31 2 *": no year has such a day; for example com.swarmkit.cron="0 3 * * *"',
    );
    const { code, stdout, stderr } = await docker.run([...create, '--label', 'com.swarmkit.corn=@daily', 'busybox']);
    expect(code).toBe(0);
    expect(stdout + stderr).toContain('label com.swarmkit.corn has no effect');
    await docker.ok(['service', 'rm', 'a']);
  });

  it('start a cron job on request', async () => {
    await prints('shop_web', 'first one');
    await docker.ok(words('service update --detach --label-add com.swarmkit.cron.run=now shop_backup'));
    const byHand = (await runs()).find((name) => /\d{4}a$/.test(name)) ?? '';
    await prints(byHand, 'one');
    await prints('shop_backup', 'one');
    expect(await docker.ok(words('service inspect shop_backup'))).not.toContain('PreviousSpec');
  });

  it('pass a changed secret to services, and restore the old one after a rollback', async () => {
    await waitFor(
      'the first revision',
      async () => (await swarmctl(manager, ['stack', 'history', 'shop'])).includes('1 *'),
      HEAVY,
    );
    const plan = await swarmctl(
      manager,
      words(`stack deploy --plan --verbose --compose-file ${directory}/stack.yml shop`),
    );
    expect(plan).toContain('secret shop_db: stays as it is');
    expect(plan).toContain('service shop_web: stays as it is');
    await deploy('second', 'two');
    await prints('shop_web', 'second two');
    await docker.ok(words('service rollback --detach shop_web'));
    await waitFor('the old data', async () => {
      const lines = await docker.lines(words('service logs --raw shop_web'));
      return lines.filter((line) => line === 'first one').length === 2;
    });
  });

  it('roll back a whole stack', async () => {
    await deploy('third', 'three');
    await docker.ok(words('service update --detach --label-add com.swarmkit.stack.rollback=1 shop_backup'));
    const secrets = await Promise.all(
      ['shop_web', 'shop_backup'].map((name) =>
        docker.ok([
          'service',
          'inspect',
          '--format',
          '{{(index .Spec.TaskTemplate.ContainerSpec.Secrets 0).SecretName}}',
          name,
        ]),
      ),
    );
    expect(secrets).toEqual(['shop_db.v1', 'shop_db.v1']);
  });

  it('tell an emptied file from a change of labels', async () => {
    await deploy('third', '');
    expect(await docker.ok(words('secret inspect shop_db'))).toContain('"com.swarmkit.ignored": "empty data"');
    const plan = await swarmctl(
      manager,
      words(`stack deploy --plan --verbose --compose-file ${directory}/stack.yml shop`),
    );
    expect(plan).toContain('secret shop_db: stays as it is: warning: the update had no data');
  });

  it('run a cron job on schedule, and leave nothing behind after docker stack rm', async () => {
    await waitFor('a run at its time', async () => (await runs()).some((name) => /-\d{4}$/.test(name)), {
      timeoutMs: 90_000,
    });
    await docker.ok(['stack', 'rm', 'shop']);
    expect(await docker.lines(['service', 'ls', '--quiet'])).toEqual([]);
    expect(await docker.lines(['secret', 'ls', '--quiet'])).toEqual([]);
  });
});
