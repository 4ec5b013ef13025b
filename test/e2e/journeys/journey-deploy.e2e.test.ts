import { mkdir, readFile, writeFile } from 'node:fs/promises';

import { beforeAll, expect } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { CONTAINERD_STORE } from '../../support/engines/dockerd.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { Laptop } from '../../support/lab/laptop.js';
import { addSwarmd, joinWorker, MACHINES, startMachine, type Machine } from '../../support/installation/machines.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { requires } from '../../support/runner/requirements.js';
import { containersOf } from '../../support/lab/swarm.js';
import { pagesDuring, visit, waitForPage } from '../../support/proxy/visitors.js';

const override = (version: number): string => `
services:
  web:
    deploy:
      update_config: { parallelism: 0, monitor: 1s }
  notes:
    image: busybox
    command: [sh, -c, 'trap exit TERM; httpd -f -h /www & wait']
    environment: { VERSION: ${version} }
    ports: ['8081:80']
    volumes: [./data:/data, ./notes.cgi:/www/cgi-bin/index.cgi:ro]
`;

const NOTES = `#!/bin/sh
[ "$REQUEST_METHOD" != POST ] || head -c "$CONTENT_LENGTH" >>/data/notes
printf 'Content-Type: text/plain\\r\\n\\r\\nnotes %s\\n' "$VERSION"
cat /data/notes
`;

const ROWS = "tea\nit's $5\n";

requires({ ...MACHINES, newestClients: true, postgres: true, ssh: true })('a Compose project on a laptop', () => {
  const lab = useLab();
  const step = useSteps();
  let laptop: Laptop;
  let nodes: readonly [Machine, Machine];

  const urls = (port: number) =>
    [`http://${nodes[0].address}:${port}/`, `http://${nodes[1].address}:${port}/`] as const;
  const [shop, notes] = [() => urls(8080), () => urls(8081)];
  const write = (path: string, text: string) => writeFile(`${laptop.checkout}/${path}`, text);

  async function swarmctl(command: string, expected = 0): Promise<string> {
    const { code, stdout, stderr } = await laptop.run(`--context prod ${command}`);
    expect(code, stdout + stderr).toBe(expected);
    return stdout + stderr;
  }

  beforeAll(async () => {
    const network = await lab.network();
    const start = async (name: string) => addSwarmd(lab, await startMachine(lab, network, name, CONTAINERD_STORE));
    const [own, manager, worker] = await Promise.all([
      startMachine(lab, network, 'laptop', CONTAINERD_STORE),
      start('m1'),
      start('w1'),
    ]);
    nodes = [manager, worker];
    await importPostgres('postgres:17', lab.makeDirectory(), [manager.engine, worker.engine]);
    await manager.engine.ok(words('tag busybox busybox:musl'));
    await manager.docker.ok(words(`swarm init --advertise-addr ${manager.address}`));
    await joinWorker(manager, worker);
    laptop = await Laptop.start(lab, own, manager, { hasRegistry: false });
    await laptop.copy(`${REPOSITORY}/examples/shop`);
    await write('compose.override.yaml', override(1));
    await writeFile(`${laptop.checkout}/notes.cgi`, NOTES, { mode: 0o755 });
    await mkdir(`${laptop.checkout}/data`);
    await write('data/notes', 'sent');
  }, STEP_TIMEOUT_MS);

  step('is built and deployed with its ./data by one command, without a registry', async () => {
    await swarmctl('stack deploy shop --yes');
    await waitForPage(shop(), 'shop 1\n\n');
    await waitForPage(notes(), 'notes 1\nsent');
    for (const { engine } of nodes) expect(await containersOf(engine, 'shop_web')).toHaveLength(1);
    await visit(shop()[0], 'tea');
    expect(await visit(shop()[1], "it's $5")).toBe(`shop 1\n${ROWS}`);
    expect(await visit(notes()[1], ', written')).toBe('notes 1\nsent, written');
  });

  step('answers every request with the old version when a migration fails', async () => {
    const path = 'app/www/cgi-bin/index.cgi';
    const code = await readFile(`${laptop.checkout}/${path}`, 'utf8');
    await write(path, code.replace('shop 1', 'shop 2').replace('FROM orders', 'FROM orders WHERE NOT paid'));
    await write('app/migrations/2-paid.sql', 'ALTER TABLE odrers ADD paid bool;');
    const pages = await pagesDuring(shop(), async () => {
      expect(await swarmctl('stack deploy shop --yes', 1)).toContain('relation "odrers" does not exist');
    });
    expect(pages).toEqual([`shop 1\n${ROWS}`]);
  });

  step('changes to the new version without a failed request once the migration is fixed', async () => {
    await write('app/migrations/2-paid.sql', 'ALTER TABLE orders ADD IF NOT EXISTS paid bool DEFAULT false;');
    await write('compose.override.yaml', override(2));
    const pages = await pagesDuring(shop(), () => swarmctl('stack deploy shop --yes'));
    expect(pages).toEqual([`shop 1\n${ROWS}`, `shop 2\n${ROWS}`]);
    await waitForPage(notes(), 'notes 2\nsent, written');
  });

  step('rolls back past the failed version, and keeps the rows and files that were written since', async () => {
    await visit(shop()[0], 'milk');
    await visit(notes()[0], ', later');
    const pages = await pagesDuring(shop(), () => swarmctl('stack rollback shop --yes'));
    expect(pages).toEqual([`shop 2\n${ROWS}milk\n`, `shop 1\n${ROWS}milk\n`]);
    await waitForPage(notes(), 'notes 1\nsent, written, later');
  });
});
