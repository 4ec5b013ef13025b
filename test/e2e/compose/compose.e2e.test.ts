import { appendFile, cp, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { RESTIC_IMAGE } from '../../../src/features/backups/model/index.js';
import { changeProjectWithVolumes } from '../../support/compose/compose-volumes.js';
import { runCommand, words, type CommandResult } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { Laptop } from '../../support/lab/laptop.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { eventually } from '../../support/networks/probes.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { importRestic, startResticServer, type ResticServer } from '../../support/images/restic-image.js';
import { containersOf, converged, nodeIs, runningTasks } from '../../support/lab/swarm.js';
import { SWARMCTL, swarmctl } from '../../support/lab/swarmctl.js';

/** A deployment builds, copies and replaces tasks, beside other test files. */
const LONG = { timeout: 420_000 };

const LONG_CALL = { timeoutMs: LONG.timeout / 2 };

const OVERRIDE = `
services:
  web:
    deploy:
      update_config: { parallelism: 0, monitor: 1s }
  sign:
    image: busybox
    command: [sh, -c, 'cat /sign.txt >/seen; echo shown; trap exit TERM; sleep 9999 & wait']
    volumes: [./sign.txt:/sign.txt:ro, ./init:/init:ro]
    links: ['web:front']
  tools:
    image: busybox
    profiles: [tools]
    entrypoint: []
    command: [sh, -c, 'trap exit TERM; sleep 9999 & wait']
    env_file: tools.env
    expose: [80]
    ports: [80]
    shm_size: 1m
    volumes: [/kept, ./shared:/shared]
    secrets: [token, key]
    configs: [motto]
secrets:
  token: { environment: TOKEN }
  key: { file: key.txt }
configs:
  motto: { content: '$$5 for \${TOKEN} ' }
`;

const FILES = `mkdir -p /d/sub && cd /d && echo a >'ä b' && echo c >sub/c && ln sub/c hard && ln -s sub/c link
  chown 33:33 . 'ä b' && chown -R 1000:50 sub && chmod 2750 sub && chmod 4711 sub/c && chmod 751 .`;

const LISTING = `cd /d && stat -c '%u:%g %a' . &&
  find . -mindepth 1 -exec stat -c '%N %u:%g %a %h %Y' {} + -type f -exec md5sum {} + | sort`;

const WITH_REGISTRY = '--push --file compose.yaml --file compose.override.yaml --file ci.yaml';

const ROWS = "tea\nit's $5\nmüsli\n";

const NEEDED = { ...MACHINES, newestClients: true, postgres: true, restic: true, ssh: true, registry: true };

requires(NEEDED)('the Compose project in examples/shop', () => {
  const lab = useLab(words('--insecure-registry 10.213.0.0/16'));
  const project = `${lab.makeDirectory('my projects')}/shop`;
  const home = lab.makeDirectory();
  let hosts: [OurMachine, OurMachine, OurMachine];
  let laptop: Laptop;
  let repository: ResticServer;
  afterAll(() => repository[Symbol.dispose]());

  beforeAll(async () => {
    const network = await lab.network();
    repository = await startResticServer(network.address);
    const start = async (name: string): Promise<OurMachine> =>
      addSwarmd(lab, await startMachine(lab, network, name), words('--listen-users :2376'));
    const [fourth, ...nodes] = await Promise.all([
      startMachine(lab, network, 'laptop'),
      start('m1'),
      start('m2'),
      start('m3'),
    ]);
    hosts = nodes;
    laptop = await Laptop.start(lab, fourth, hosts[0]);
    await importPostgres(
      'postgres:17',
      lab.makeDirectory(),
      [...hosts, fourth].map(({ engine }) => engine),
    );
    for (const { engine } of [hosts[0], fourth]) await engine.ok(words('tag busybox busybox:musl'));
    await hosts[0].docker.ok(words(`swarm init --advertise-addr ${hosts[0].address}`));
    await join(hosts[1]);
    await symlink(NEWEST_CLI, `${home}/docker`);
    await symlink(process.env['E2E_DOCKER_PLUGINS'] ?? NEWEST_PLUGINS, `${home}/cli-plugins`);
    await cp(`${REPOSITORY}/examples/shop`, project, { recursive: true });
    await writeFile(`${project}/compose.override.yaml`, asOnWindows(OVERRIDE), 'utf16le');
    await writeFile(`${project}/tools.env`, asOnWindows("LINE='$HOME {{name}} '\n"));
    await writeFile(`${project}/key.txt`, 'key1 ');
    await writeFile(`${project}/sign.txt`, 'open');
    await mkdir(`${project}/init`);
    await writeFile(`${project}/init/run`, '#!/bin/sh\necho runs', { mode: 0o755 });
    const built = { image: `${laptop.registry}/shop` };
    await writeFile(`${project}/ci.yaml`, JSON.stringify({ services: { web: built, migrate: built } }));
  }, LONG.timeout);

  async function join(host: OurMachine): Promise<void> {
    const token = await hosts[0].docker.ok(words('swarm join-token --quiet manager'));
    await host.docker.ok(words(`swarm join --token ${token} ${hosts[0].address}:2377`));
    await nodeIs(hosts[0].docker, host.hostname, 'Ready');
  }

  function inProject(command: string, args: string): Promise<CommandResult> {
    const { socketPath, controlSocket } = hosts[0].swarmd;
    const PATH = `${home}:${process.env['PATH']}`;
    const env = { PATH, DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socketPath}`, SWARM_SOCKET: controlSocket };
    return runCommand(command, words(args), { cwd: project, env, timeoutMs: LONG.timeout - 60_000 });
  }

  /** Returns all that the command printed. */
  async function deploy(wanted = 0, flags = ''): Promise<string> {
    const { code, stdout, stderr } = await inProject(
      SWARMCTL,
      `stack deploy shop --yes --profile tools ${flags}`.trim(),
    );
    expect(code, stdout + stderr).toBe(wanted);
    expect(stdout + stderr).not.toContain('pa$$');
    return stdout + stderr;
  }

  /** The same from the laptop, without the profile. */
  async function deployAs(context: string, wanted = 0, flags = ''): Promise<string> {
    await laptop.copy(project);
    const { code, stdout, stderr } = await laptop.run(`--context ${context} stack deploy shop --yes ${flags}`.trim());
    expect(code, stdout + stderr).toBe(wanted);
    expect(stdout + stderr).not.toContain('pa$$');
    return stdout + stderr;
  }

  async function fromLaptop(args: string, wanted = 0): Promise<string> {
    const { code, stdout, stderr } = await laptop.run(args);
    expect(code, stdout + stderr).toBe(wanted);
    return stdout + stderr;
  }

  function writeVariables(token: string): Promise<void> {
    return writeFile(`${project}/.env`, asOnWindows(`DB_PASSWORD='pa$$w$rd'\nTOKEN='${token}'\n`), 'utf16le');
  }

  function inTools(script: string): Promise<string> {
    return swarmctl(hosts[1].swarmd, [...words('task exec shop_tools.1 sh -c'), script]);
  }

  async function taskIds(...services: readonly string[]): Promise<readonly string[]> {
    const tasks = await Promise.all(services.map((name) => runningTasks(hosts[0].docker, `shop_${name}`)));
    return tasks
      .flat()
      .map(({ ID }) => ID)
      .sort();
  }

  /** Asks every host again and again, until the action has ended. Counts the requests by their answer. */
  async function countRequests(action: () => Promise<void>): Promise<Record<string, number>> {
    const counts: Record<string, number> = {};
    const done = new AbortController();
    const ask = async (host: OurMachine): Promise<void> => {
      const answer = await request(host);
      counts[answer] = (counts[answer] ?? 0) + 1;
    };
    await Promise.all(hosts.map(ask));
    const asking = hosts.map(async (host) => {
      while (!done.signal.aborted) await ask(host).then(() => delay(500));
      await ask(host);
    });
    await Promise.all([action().finally(() => done.abort()), ...asking]);
    return counts;
  }

  it('comes after one that keeps its files through changes, and is refused one that would stop it', LONG, () =>
    changeProjectWithVolumes({ hosts, folder: lab.makeDirectory(), run: (args) => inProject(SWARMCTL, args) }),
  );

  it('is refused while docker compose has it', LONG, async () => {
    expect(await inProject('docker', 'compose create db')).toMatchObject({ code: 0 });
    await writeFile(`${project}/.env`, 'DB_PASSWORD=a\nTOKEN=b');
    expect(await deploy(1)).toContain('add --adopt=shop');
    expect(await inProject('docker', 'compose down')).toMatchObject({ code: 0 });
  });

  it('is deployed with one command, on the volume that is there, and takes rows', LONG, async () => {
    await writeVariables('t$1');
    const printed = await deploy(0, '--verbose');
    expect(printed).toContain('this machine already has shop_pg');
    expect(printed).toContain('service shop_db: new\n  slot 1: start on m1');
    expect(printed).toMatch(/port 30\d+\/tcp -> shop_tools:80\n/);
    expect(await containersOf(hosts[0].engine, 'shop_db')).toHaveLength(1);
    for (const host of hosts.slice(0, 2)) await answers(host, 'shop 1\n\n');
    for (const item of ROWS.trim().split('\n')) expect(await request(hosts[1], item)).toContain(item);
    const script = 'echo -n "$LINE"; cat /motto /run/secrets/*; echo old >/kept/file; wget -qO- front:8080/health';
    expect(await inTools(script)).toBe('$HOME {{name}} $5 for t$1 key1 t$1ok\n');
  });

  it('runs only the migration again when nothing has changed', LONG, async () => {
    const before = await taskIds('db', 'web', 'tools', 'sign');
    await writeFile(`${project}/sign.txt`, 'closed');
    const printed = await deploy(0, '--verbose');
    expect(printed).toContain('service shop_migrate: stays as it is: the job runs again');
    expect(printed).toMatch(/sign.txt has changed since the tasks started: .*swarmctl service restart shop_sign/);
    expect(await taskIds('db', 'web', 'tools', 'sign')).toEqual(before);
  });

  it('is deployed from a laptop by ssh, which sends its files and moves nothing else', LONG, async () => {
    const before = await taskIds('db', 'web', 'tools');
    await laptop.addUser('ci', '--role deploy --stack shop --ports 8080');
    const printed = await deployAs('prod', 0, '--verbose');
    expect(printed).toMatch(/sign.txt.*: the files will live in the swarm/);
    expect(await taskIds('db', 'web', 'tools'), printed).toEqual(before);
    expect(await fromLaptop('--context prod task exec shop_sign.1 cat /seen')).toBe('closed');
    expect(await fromLaptop('--context prod task exec shop_sign.1 /init/run')).toBe('runs\n');
    expect(await fromLaptop('--context stranger node ls', 1)).toMatch(
      /^swarmctl: context stranger: .*Permission denied/,
    );
    const entries = JSON.parse(await control('audit --user socket --json')) as { action: string }[];
    expect(entries.map(({ action }) => action)).toEqual([
      'user add',
      'image build',
      'image tag',
      // The temporary names of the built image and of its two base images.
      'image remove',
      'image remove',
      'image remove',
      'image push',
      'stack deploy',
      'task exec',
      'task exec',
    ]);
  });

  it('reaches a node that joins after the images were sent', LONG, async () => {
    await join(hosts[2]);
    await hosts[0].docker.ok(words('service scale --detach shop_web=3'));
    await converged(hosts[0].docker, 'shop_web', 3, { timeoutMs: LONG.timeout / 2 });
    expect(await containersOf(hosts[2].engine, 'shop_web')).toHaveLength(1);
    await answers(hosts[2], `shop 1\n${ROWS}`);
  });

  it('answers every request with the old version when the migration of the user ci fails', LONG, async () => {
    const page = `${project}/app/www/cgi-bin/index.cgi`;
    const code = await readFile(page, 'utf8');
    await writeFile(page, code.replace('shop 1', 'shop 2').replace('FROM orders', 'FROM orders WHERE NOT paid'));
    await writeFile(`${project}/app/migrations/2-paid.sql`, 'ALTER TABLE odrers ADD paid bool;');
    const counts = await countRequests(async () => {
      const printed = await deployAs('ci', 1, WITH_REGISTRY);
      expect(printed).toMatch(/last lines of migrate:[^]*relation "odrers" does not exist/);
      expect(printed).toContain('shop is back on revision');
      expect(printed).toMatch(/swarmctl: migrate: .*exit \(3\)/);
    });
    expect(Object.keys(counts)).toEqual([`shop 1\n${ROWS}`]);
  });

  it('needs only the same command after the mend, which also brings an edited file', LONG, async () => {
    const database = await taskIds('db');
    await writeFile(
      `${project}/app/migrations/2-paid.sql`,
      'ALTER TABLE orders ADD IF NOT EXISTS paid bool DEFAULT false;',
    );
    await writeFile(`${project}/sign.txt`, 'sale');
    const counts = await countRequests(async () => void (await deployAs('ci', 0, WITH_REGISTRY)));
    expect(Object.keys(counts)).toEqual([`shop 1\n${ROWS}`, `shop 2\n${ROWS}`]);
    expect(await taskIds('db')).toEqual(database);
    expect(await fromLaptop('--context ci task exec shop_sign.1 cat /seen')).toBe('sale');
  });

  it('refuses ci what is not its own before anything changes, logs that, and ends its streams', LONG, async () => {
    const versions = async (): Promise<unknown> =>
      (JSON.parse(await control('service ls --json')) as { specVersion: object }[]).map((one) => one.specVersion);
    const before = await versions();
    const services = { db: { mem_limit: '1g' }, sign: { volumes: ['/etc/hostname:/host:ro'] } };
    await writeFile(`${project}/bind.yaml`, JSON.stringify({ services }));
    expect(await deployAs('ci', 1, `${WITH_REGISTRY} --file bind.yaml`)).toMatch(/sign\.volumes: a bind mount/);
    expect(await fromLaptop(`--context ci stack deploy blog --yes ${WITH_REGISTRY}`, 1)).toContain('--stack-add blog');
    expect(await fromLaptop('--context ci image push busybox', 1)).toContain('image push needs the role admin');
    expect(await fromLaptop('--context ci cluster backup swarm.backup', 1)).toContain('needs the role admin');
    expect(await versions()).toEqual(before);

    expect(await fromLaptop('--context ci stack history shop')).toMatch(
      /succeeded +ci .*\n.*succeeded +the swarm .*\n.*failed +ci /,
    );
    await laptop.addUser('eye', '--role view');
    expect(await fromLaptop('--context eye stack history shop', 1)).toContain('only for admins and those who may');
    expect(await fromLaptop('--context eye stack follow shop')).toContain('shop is deployed');

    const logs = laptop.begin('--context ci service logs -f shop_sign');
    await logs.waitForOutput(/shown/);
    await control('user rm ci');
    await eventually(async () => expect(logs.exitCode).toBe(1));
    expect(logs.output).toContain('user ci was removed');
    const entries = JSON.parse(await control('audit --user ci --json')) as Record<string, string>[];
    expect(
      entries.map(({ action, object, result }) => `${action} ${object?.split('.')[0]}: ${result?.split(':')[0]}`),
    ).toEqual([
      'stack deploy shop: ok',
      'stack deploy shop: ok',
      'task exec shop_sign: ok',
      'stack plan shop: refused',
      'stack plan blog: refused',
      'image push busybox:latest: refused',
      'cluster backup : refused',
      'swarmctl connect : refused',
    ]);
  });

  it('gets changed secrets from the manager again, where its files stay configs', LONG, async () => {
    const before = await taskIds('db', 'sign');
    await writeFile(`${project}/key.txt`, 'key2 ');
    await writeVariables('t$2');
    await deploy();
    expect(await taskIds('db', 'sign')).toEqual(before);
    expect(await inTools('cat /motto /run/secrets/* /kept/file')).toBe('$5 for t$2 key2 t$2old\n');
  });

  it('gives a shell in the database from another node', async () => {
    const stdin = 'psql -U postgres -Atc "SELECT item FROM orders ORDER BY id"';
    expect(await swarmctl(hosts[2].swarmd, words('task exec shop_db.1 sh'), { stdin })).toBe(ROWS);
  });

  it('has all rows after the database has moved', LONG, async () => {
    await swarmctl(hosts[1].swarmd, words('data move shop_pg --to m3'), { timeoutMs: LONG.timeout / 2 });
    for (const host of hosts) await answers(host, `shop 2\n${ROWS}`);
    expect(await runningTasks(hosts[0].docker, 'shop_db')).toMatchObject([{ Node: 'm3' }]);
    const { stdout } = await inProject(SWARMCTL, 'stack deploy shop --plan --verbose --profile tools');
    expect(stdout).toContain('service shop_db: stays as it is');
    expect(stdout).toContain('service shop_tools: stays as it is');
  });

  /** Runs a shell script with the volume at /d. */
  function inVolume({ engine }: OurMachine, volume: string, script: string): Promise<string> {
    const run = `run --rm --network none --volume ${volume}:/d --entrypoint sh ${RESTIC_IMAGE} -ec`;
    return engine.ok([...words(run), script]);
  }

  function writeRepository(password: string): Promise<void> {
    const text = `# Backups\nexport RESTIC_REPOSITORY=${repository.url}\nRESTIC_PASSWORD='${password}'\n`;
    return writeFile(`${project}/restic.env`, asOnWindows(text));
  }

  const control = (args: string): Promise<string> => swarmctl(hosts[0].swarmd, words(args), LONG_CALL);
  const doctor = async (): Promise<string> => (await inProject(SWARMCTL, 'cluster doctor --verbose')).stdout;

  it('backs up its dump, and reports a wrong password until it is corrected', LONG, async () => {
    await importRestic(
      lab.makeDirectory(),
      hosts.map(({ engine }) => engine),
    );
    await appendFile(`${project}/.env`, 'BACKUPS=@yearly\r\n', 'utf16le');
    expect(await deploy(1)).toContain('volumes.pg.labels: its backups need a repository');
    await writeRepository('pa$$ #1');
    await deploy();
    expect(await control('data backup shop_pg')).toBe('shop_pg is backed up\n');

    await writeRepository('wrong');
    const refusal = await deploy(1, '--detach');
    expect(refusal).toContain('--lose RESTIC_PASSWORD@');
    await deploy(0, `--detach --lose ${printedIds(refusal)}`);
    await expect(control('data backup shop_pg')).rejects.toThrow('correct RESTIC_PASSWORD');
    await eventually(async () => expect(await doctor()).toMatch(/backup of volume shop_pg failed[^]*password/));
    await writeRepository('pa$$ #1');
    await deploy(0, '--detach');
    await control('data backup shop_pg');
    await eventually(async () => expect(await doctor()).not.toContain('backup of volume shop_pg'));
  });

  it('has its rows again on another node, after theirs was destroyed', LONG, async () => {
    await runCommand('ip', words(`-n ${hosts[2].name} link set eth0 down`));
    await Promise.all([hosts[2].swarmd.kill(), hosts[2].dockerd.kill()]);
    await hosts[0].docker.ok(words('node demote m3'));
    await eventually(async () => void (await hosts[0].docker.ok(words('node rm --force m3'))));

    await inVolume(hosts[1], 'taken', 'echo mine >/d/.file');
    for (const name of ['shop_pg', 'taken']) {
      await expect(control(`data restore shop_pg --as ${name} --node m2`)).rejects.toThrow('never overwrites');
    }
    expect(await inVolume(hosts[1], 'taken', 'ls -A /d')).toBe('.file');
    await control('data restore shop_pg --node m2 --yes');
    await answers(hosts[0], `shop 2\n${ROWS}`);
  });

  it('restores a chosen backup without the job, and schedules backups by command', LONG, async () => {
    await hosts[0].docker.ok(words('service rm shop_pg-backup'));
    await expect(control('data snapshots shop_pg')).rejects.toThrow('add --secret NAME');
    expect(await inProject('docker', 'secret create keys restic.env')).toMatchObject({ code: 0 });
    await inVolume(hosts[0], 'shop_tools-kept', FILES);
    const files = await inVolume(hosts[0], 'shop_tools-kept', LISTING);
    await control('data backup shop_tools-kept --schedule @daily --secret keys');
    await inVolume(hosts[0], 'shop_tools-kept', 'echo new >/d/file');
    await control('data backup shop_tools-kept');
    const all = JSON.parse(await control('data snapshots --secret keys --json')) as { id: string; volume: string }[];
    expect(all.map(({ volume }) => volume)).toEqual([
      ...Array(4).fill('shop_pg'),
      'shop_tools-kept',
      'shop_tools-kept',
    ]);
    await control(`data restore shop_tools-kept --as old --node m2 --secret keys --snapshot ${all[4]?.id.slice(0, 8)}`);
    expect(await inVolume(hosts[1], 'old', LISTING)).toBe(files);
  });
});

/** The page, or why there is none. */
async function request({ address }: OurMachine, body?: string): Promise<string> {
  try {
    const options = { signal: AbortSignal.timeout(60_000), ...(body === undefined ? {} : { method: 'POST', body }) };
    const response = await fetch(`http://${address}:8080/`, options);
    return response.ok ? await response.text() : `status ${response.status}`;
  } catch (error) {
    return `${address}: ${String(error)} (${String((error as Error).cause)})`;
  }
}

function answers(host: OurMachine, page: string): Promise<void> {
  return eventually(async () => expect(await request(host)).toBe(page));
}

function asOnWindows(text: string): string {
  return `\ufeff${text.replaceAll('\n', '\r\n')}`;
}
