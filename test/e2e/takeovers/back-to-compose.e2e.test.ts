import { mkdir, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { homeWith } from '../../support/compose-comparison/project.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { COMPOSE_5, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { nodeIs } from '../../support/lab/swarm.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { waitFor } from '../../support/lab/wait.js';

const LONG = { timeout: 300_000 };

const APP = {
  image: 'busybox',
  command: ['sh', '-c', 'trap exit TERM; sleep 9999 & wait'],
  deploy: { update_config: { monitor: '1ms' } },
};

const FIRST = ['rows:/m/named', '/m/anonymous', './uploads:/m/folder'];
const LATER = ['more:/m/new-named', '/m/new-anonymous', './var/more:/m/new-folder'];

const append = (word: string): string => `for d in /m/*; do echo ${word} >>$d/log; done`;
const READ = 'cd /m; for d in *; do echo $d $(cat $d/log); done';
const logs = (text: string, prefix = ''): string =>
  ['anonymous', 'folder', 'named'].map((name) => `${prefix}${name} ${text}\n`).join('');

requires({ ...MACHINES, newestClients: true, newestEngine: true, compose5: true })('the way back to Compose', () => {
  const lab = useLab();
  let m1: OurMachine;
  let w1: OurMachine;

  beforeAll(async () => {
    const network = await lab.network();
    const start = async (name: string): Promise<OurMachine> => addSwarmd(lab, await startMachine(lab, network, name));
    [m1, w1] = await Promise.all([start('m1'), start('w1')]);
    await m1.docker.ok(words(`swarm init --advertise-addr ${m1.address}`));
    const token = await m1.docker.ok(words('swarm join-token --quiet worker'));
    await w1.docker.ok(words(`swarm join --token ${token} ${m1.address}:2377`));
    await nodeIs(m1.docker, 'w1', 'Ready');
  }, LONG.timeout);

  /** A project's folder on m1. */
  async function project(name: string, compose: string) {
    const [cwd, home] = [`${lab.makeDirectory()}/${name}`, await homeWith(lab, compose)];
    const env = {
      PATH: `${home}:${process.env['PATH']}`,
      DOCKER_CONFIG: home,
      DOCKER_HOST: `unix://${m1.swarmd.socketPath}`,
      SWARM_SOCKET: m1.swarmd.controlSocket,
    };
    const attempt = async (line: string, ...rest: string[]) => {
      const [program = '', ...args] = [...words(line), ...rest];
      const options = { cwd, env, timeoutMs: LONG.timeout / 2 };
      const { code, stdout, stderr } = await runCommand(program === 'swarmctl' ? SWARMCTL : program, args, options);
      return { code, text: stderr + stdout };
    };
    const run = async (line: string, ...rest: string[]): Promise<string> => {
      const { code, text } = await attempt(line, ...rest);
      expect(code, text).toBe(0);
      return text;
    };
    const mount = (volumes: readonly string[], rows = {}) => {
      const file = { services: { 'my.app': { ...APP, volumes } }, volumes: { rows, more: {} } };
      return writeFile(`${cwd}/compose.yaml`, JSON.stringify(file));
    };
    await mkdir(cwd);
    await mount(FIRST);
    return { cwd, attempt, run, mount };
  }

  it('brings the data of an adopted project back from another node, with those that were added', LONG, async () => {
    const { cwd, attempt, run, mount } = await project('erp', COMPOSE_5);
    const inCompose = (script: string) => run('docker compose exec -T my.app sh -c', script);
    const inStack = (script: string) => run('swarmctl task exec prod_my-app.1 sh -c', script);
    await run('docker compose up -d');
    await inCompose(append('compose'));
    await run('swarmctl stack deploy prod --adopt --yes');
    await mount([...FIRST, ...LATER]);
    await run('swarmctl stack deploy prod --yes');
    await run('swarmctl data move erp_rows --to w1');
    expect((await attempt('swarmctl stack rm prod --to-compose')).text).toContain('nothing was changed');
    await inStack(append('w1'));

    const said = await run('swarmctl stack rm prod --to-compose --yes --verbose');
    expect(said).toContain(`run on m1: cd ${cwd} && docker compose up -d`);
    expect(said).not.toContain('stopped for the whole copy');
    await run('docker compose up -d');
    expect(await inCompose(READ)).toBe(logs('compose w1') + logs('w1', 'new-'));
    const aside = /prod_folder\.uploads\.swarmkit-old-[\d-]+/.exec(said)?.[0];
    expect(await run(`docker run --rm --volume ${aside}:/old busybox cat /old/log`)).toBe('compose\n');
    expect(await run('swarmctl data ls --quiet')).toBe('');
    expect((await attempt('swarmctl cluster doctor --verbose')).text).not.toMatch(/prod|erp/);

    await inCompose(append('again'));
    await run('swarmctl stack rm prod --to-compose --yes');
    await run('swarmctl stack deploy prod --adopt --yes');
    expect(await inStack(READ)).toBe(logs('compose w1 again') + logs('w1 again', 'new-'));
    expect(await run('swarmctl stack rm prod')).toContain('to go back to Compose');
    await run('swarmctl stack rm prod --volumes --yes');
    const unusedCopies = ['erp_my-app-m-new-anonymous', 'prod_more'];
    const kept = [...unusedCopies, aside, 'prod_folder.uploads', 'prod_folder.var--more'];
    expect(new Set((await run('docker volume ls --quiet')).trim().split('\n'))).toEqual(new Set(kept));
    expect(await run('swarmctl stack rm prod --to-compose --yes --verbose')).toContain(`leave ${cwd}/uploads as it is`);
    expect(await run('cat uploads/log')).toBe('compose\nw1\nagain\n');
  });

  it('works for a stack from the server, after a move away and back and a plain removal', LONG, async () => {
    const { cwd, attempt, run } = await project('site', `${NEWEST_PLUGINS}/docker-compose`);
    await run('sed -i s/my.app/app/ compose.yaml');
    await run('swarmctl stack deploy blog --yes');
    for (const node of ['w1', 'm1']) {
      await run(`swarmctl data move blog_rows blog_app-m-anonymous blog_folder.uploads --to ${node} --replace`);
      await run('swarmctl task exec blog_app.1 sh -c', append(node));
    }
    expect(await run('swarmctl stack rm blog')).toContain(`${cwd}/uploads on m1 is outdated`);
    expect((await attempt('docker compose -p blog up -d')).text).toContain(`${cwd}/uploads are outdated`);
    // The engine's own socket refuses nothing.
    await m1.engine.ok(words('start blog-app-1'));
    expect((await attempt('swarmctl stack rm blog --to-compose --yes')).text).toContain('Compose already runs');
    await run('docker compose -p blog stop');

    expect(await run('swarmctl stack rm blog --to-compose --yes')).toContain(
      `cd ${cwd} && docker compose -p blog up -d`,
    );
    await run('docker compose -p blog up -d');
    expect(await run('docker compose -p blog exec -T app sh -c', READ)).toBe(logs('w1 m1'));
  });

  it('keeps what Compose wrote to an outdated copy, lets it recreate no volume, and prunes', LONG, async () => {
    const { cwd, attempt, run, mount } = await project('shop', `${NEWEST_PLUGINS}/docker-compose`);
    const inCompose = (script: string) => run('docker compose exec -T my.app sh -c', script);
    await mount(['rows:/m/named']);
    await writeFile(`${cwd}/.env`, 'SAME="a b"\nPASSWORD=first\n');
    await run('docker compose up -d');
    await inCompose(append('compose'));
    expect(await run('docker volume inspect shop_rows')).toContain('com.docker.compose.config-hash');
    await run('swarmctl stack deploy shop --adopt --yes');
    await run('swarmctl stack env set shop PASSWORD=second');
    await run('swarmctl data move shop_rows --to w1');
    await run('swarmctl task exec shop_my-app.1 sh -c', append('w1'));
    await run('swarmctl stack rm shop');
    expect(await run('swarmctl data ls')).toMatch(/shop_rows +m1 +8 B +.*ago +outdated, moved to w1/);

    const server = [...words('--volume shop_rows:/var/lib/postgresql/data busybox sh -c'), 'sleep 999; postgres'];
    expect((await attempt('docker run --rm', ...server)).text).toContain('are outdated, because they have moved to w1');
    await m1.engine.ok([...words('run --detach --name stale'), ...server]);
    const isReported = async () =>
      (await attempt('swarmctl cluster doctor --verbose')).text.includes('serves an outdated copy');
    await waitFor('the finding', isReported, { timeoutMs: 90_000 });
    await m1.engine.ok(words('rm --force stale'));

    expect((await attempt('docker compose up -d')).text).toContain('are outdated, because they have moved to w1');
    await m1.engine.ok(words('start shop-my.app-1'));
    await inCompose(append('newer'));
    await run('docker compose down');
    expect(await run('swarmctl data prune --node m1 --yes')).toContain('keep shop_rows on m1: something outside');
    const said = await run('swarmctl stack rm shop --to-compose --yes');
    expect(said).toContain('shop_rows on m1 has what something outside the swarm has written after a move');
    expect(said).toContain('.env on m1 lacks the stored value of PASSWORD,');
    const aside = /shop_rows\.swarmkit-old-[\d-]+/.exec(said)?.[0];
    expect(await run(`docker run --rm --volume ${aside}:/old busybox cat /old/log`)).toBe('compose\nnewer\n');

    // Any new label, such as the one for backups, changes the hash that Compose expects.
    await mount(['rows:/m/named'], { labels: { backup: 'daily' } });
    expect(await run('docker compose up -d --yes')).not.toContain('Recreate (data will be lost)');
    expect(await inCompose(READ)).toBe('named compose w1\n');

    const pruned = await run('swarmctl data prune --yes');
    expect(pruned).toContain(`keep ${aside} on m1:`);
    expect(await run(`swarmctl data prune ${aside} --yes`)).toContain(`deleted ${aside} on m1`);
    // The record has gone with the stack, and with it the proof that Compose's volume has these files.
    expect(pruned).toContain('keep shop_rows on w1: it has the files that a move has left');
    expect(await run('swarmctl data prune shop_rows --node w1 --yes')).toContain('deleted shop_rows on w1');
    expect(await w1.engine.ok(words('volume ls --quiet'))).not.toContain('shop_rows');
    expect(await inCompose(READ)).toBe('named compose w1\n');
  });
});
