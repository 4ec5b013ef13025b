// APPLICATIONS=gitea,etcd runs only these. test/support/applications/projects.ts has the names.
import { mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import { APPLICATION_IMAGES } from '../../support/applications/images.js';
import { APPLICATIONS, type Application } from '../../support/applications/projects.js';
import { DATABASE_IMAGES, importRecipe, type ImageRecipe } from '../../support/images/database-images.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { addSwarmd, joinWorker, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { eventually } from '../../support/networks/probes.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { importRestic, startResticServer, type ResticServer } from '../../support/images/restic-image.js';
import { containersOf } from '../../support/lab/swarm.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const LONG = { timeout: 600_000 };
const COMMAND = { timeoutMs: 400_000 };

/** The longer pause is for machines on which other tests run too. */
const LABELS = { 'com.swarmkit.backup': '@yearly', 'com.swarmkit.backup.pause': '20s' };

const RECIPES: Readonly<Record<string, ImageRecipe>> = { ...DATABASE_IMAGES, ...APPLICATION_IMAGES };

const CHOSEN = (process.env['APPLICATIONS']?.split(',') ?? Object.keys(APPLICATIONS)).map((name) => {
  const application = APPLICATIONS[name];
  if (application !== undefined) return [name, application] as const;
  throw new Error(`APPLICATIONS: ${name} is not one of ${Object.keys(APPLICATIONS).join(', ')}`);
});

const NEEDED = { ...MACHINES, newestClients: true, postgres: true, redis: true, etcd: true, restic: true, dumps: true };

requires(NEEDED)('real applications', () => {
  describe('whose node is destroyed', () => {
    const lab = useLab();
    const home = lab.makeDirectory();
    const repositories = new Map<string, ResticServer>();
    /** By stack: how many numbers it had acknowledged when its backup began. */
    const acknowledged = new Map<string, number>();
    let manager: OurMachine;
    let lost: OurMachine;
    let fresh: OurMachine;

    beforeAll(async () => {
      const network = await lab.network();
      const start = async (name: string) => addSwarmd(lab, await startMachine(lab, network, name));
      [manager, lost, fresh] = await Promise.all([start('m1'), start('lost'), start('fresh')]);
      await importRestic(lab.makeDirectory(), [manager.engine, lost.engine, fresh.engine]);
      for (const [stack] of CHOSEN) repositories.set(stack, await startResticServer(network.address));
      await manager.docker.ok(words(`swarm init --advertise-addr ${manager.address}`));
      await joinWorker(manager, lost);
      await symlink(NEWEST_CLI, `${home}/docker`);
      await symlink(NEWEST_PLUGINS, `${home}/cli-plugins`);
      // Otherwise lost volumes would get their standby copies.
      await control('cluster update --standby-traffic 0');
    }, LONG.timeout);

    const bases = CHOSEN.flatMap(([, { base }]) => base ?? []);
    const images = CHOSEN.flatMap(([, { services }]) => Object.values(services).flatMap(({ image }) => image ?? []));
    // Each image has its own time limit: beside other tests, all of them take longer than one limit.
    for (const name of new Set([...bases, ...images])) beforeAll(() => importImage(name), LONG.timeout);

    afterAll(() => {
      for (const repository of repositories.values()) repository[Symbol.dispose]();
    });

    async function importImage(name: string): Promise<void> {
      const machines = [...(images.includes(name) ? [lost, fresh] : []), ...(bases.includes(name) ? [manager] : [])];
      const engines = machines.map(({ engine }) => engine);
      const [recipe, directory] = [RECIPES[name], lab.makeDirectory()];
      await (recipe ? importRecipe(name, recipe, directory, engines) : importPostgres(name, directory, engines));
    }

    async function control(command: string, cwd = home): Promise<string> {
      const { socketPath, controlSocket } = manager.swarmd;
      const PATH = `${home}:${process.env['PATH']}`;
      const env = { PATH, DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socketPath}`, SWARM_SOCKET: controlSocket };
      const { code, stdout, stderr } = await runCommand(SWARMCTL, words(command), { cwd, env, ...COMMAND });
      expect(code, stdout + stderr).toBe(0);
      return stdout + stderr;
    }

    async function deploy(stack: string, application: Application): Promise<void> {
      const onWorker = { deploy: { placement: { constraints: ['node.role==worker'] } } };
      const services = Object.entries(application.services).map(
        ([key, one]) => [key, { ...one, ...onWorker }] as const,
      );
      const volumes = volumesOf(application).map((key) => [key, { labels: LABELS }] as const);
      const configs = Object.keys(application.files ?? {}).filter((file) => file.endsWith('.conf'));
      const files = {
        'compose.yaml': JSON.stringify({
          services: Object.fromEntries(services),
          volumes: Object.fromEntries(volumes),
          configs: Object.fromEntries(configs.map((file) => [file, { file }])),
        }),
        'restic.env': `RESTIC_REPOSITORY=${repositories.get(stack)?.url}\nRESTIC_PASSWORD=sesame\n`,
        ...application.files,
      };
      for (const [name, text] of Object.entries(files)) {
        await mkdir(dirname(`${home}/${stack}/${name}`), { recursive: true });
        await writeFile(`${home}/${stack}/${name}`, text);
      }
      await control(`stack deploy ${stack} --yes`, `${home}/${stack}`);
    }

    async function expectRestored(stack: string, application: Application): Promise<void> {
      const { run, until } = clientOf(fresh, stack, application);
      await until(application.ready);
      for (const list of application.lists) {
        const numbers = ((await run(list)).match(/\d+/g) ?? []).map(Number).sort((a, b) => a - b);
        expect(numbers.length, list).toBeGreaterThanOrEqual(acknowledged.get(stack) ?? Infinity);
        expect(numbers, list).toEqual(numbers.map((_, at) => at + 1));
      }
      // The next restore must remove this number again.
      await run(`n=99999; ${application.write}`);
      await until(application.check ?? ':');
    }

    it.each(CHOSEN)('%s is backed up under writes, and no write fails', LONG, async (stack, application) => {
      const { run, until } = clientOf(lost, stack, application);
      await deploy(stack, application);
      await until(application.ready);
      await run(application.setUp ?? ':');
      const written = async () => (await run('cat /tmp/written')).split('\n').length;
      const write = `{ ${application.write}; } >/dev/null; echo $n >>/tmp/written`;
      const backUp = async () => {
        try {
          await eventually(async () => expect(await written()).toBeGreaterThan(3), HEAVY);
          const before = await written();
          for (const key of volumesOf(application)) await control(`data backup ${stack}_${key}`);
          expect(await written()).toBeGreaterThan(before);
          acknowledged.set(stack, before);
        } finally {
          await run(': >/tmp/stop');
        }
      };
      await Promise.all([run(`n=1; until [ -e /tmp/stop ]; do ${write}; n=$((n + 1)); sleep 0.5; done`), backUp()]);
    });

    it('a server without volumes takes the place of the node', LONG, async () => {
      await lost.swarmd.kill();
      await lost.engine.ok(['rm', '--force', ...(await lost.engine.ok(words('ps -aq'))).split('\n')], HEAVY);
      await lost.dockerd.kill();
      await rm(`${lost.dockerd.directory}/data/volumes`, { recursive: true });
      await joinWorker(manager, fresh);
      expect(await fresh.engine.ok(words('volume ls --quiet'))).toBe('');
    });

    it.each(CHOSEN)('%s answers with every row and file after one command', LONG, async (stack, application) => {
      const said = await control(`data restore --stack ${stack} --yes`);
      await expectRestored(stack, application);
      if (stack !== 'redis') expect(said).toMatch(/_data on fresh gets snapshot .*: [\d,]+ files/);
    });

    it.each(CHOSEN.filter(([, { loaded }]) => loaded))(
      '%s does so from its dump too',
      LONG,
      async (stack, application) => {
        expect(await control(`data restore ${stack}_data --method dump --yes`)).toMatch(application.loaded ?? '');
        await expectRestored(stack, application);
      },
    );

    it.each(CHOSEN)('%s passes the restore test', LONG, async (stack, { loaded }) => {
      const said = await control(`data restore --stack ${stack} --test`);
      expect(said).toContain(`${stack}_data can be restored`);
      if (loaded !== undefined) expect(said).toMatch(/the database has (started|loaded)/);
    });
  });
});

function volumesOf({ services }: Application): readonly string[] {
  return Object.values(services).flatMap(({ volumes }) => volumes.flatMap((mount) => /^\w+/.exec(mount) ?? []));
}

function clientOf({ engine }: OurMachine, stack: string, { services }: Application) {
  const run = async (script: string): Promise<string> => {
    const [container] = await containersOf(engine, `${stack}_${Object.keys(services).at(-1)}`);
    return engine.ok(['exec', container?.ID ?? 'none', 'sh', '-ec', script], COMMAND);
  };
  const until = (script: string) => eventually(async () => void (await run(`sleep 1; ${script}`)), HEAVY);
  return { run, until };
}
