import { existsSync, writeFileSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { homeWith } from '../../support/compose-comparison/project.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { Program } from '../../support/lab/program.js';
import { COMPOSE_5, NEWEST_CLI, NEWEST_PLUGINS, REGISTRY, requires } from '../../support/runner/requirements.js';
import { containersOf, runningTasks } from '../../support/lab/swarm.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { waitFor } from '../../support/lab/wait.js';

/** Each test deploys several times, beside other test files. */
const LONG = { timeout: 420_000 };
const LONG_CALL = { timeoutMs: LONG.timeout / 2 };

const COMPOSE_2 = `${NEWEST_PLUGINS}/docker-compose`;

/** On the machine's loopback. */
const HUB = '127.0.0.1:5000';

const IDLE = {
  command: ['sleep', '9999'],
  stop_signal: 'SIGKILL',
  network_mode: 'host',
  deploy: { update_config: { monitor: '1ms' } },
};

interface Run {
  readonly home?: string;
  readonly flags?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly code?: number;
}

requires({ ...MACHINES, newestClients: true, compose5: true, registry: true })('the images of a stack', () => {
  describe('in the classic store, with Compose 2', () => check('classic', COMPOSE_2, COMPOSE_5));
  describe('in the containerd store, with Compose 5', () => check('containerd', COMPOSE_5, COMPOSE_2));
});

function check(store: 'classic' | 'containerd', compose: string, otherCompose: string): void {
  const lab = useLab();
  let host: OurMachine;
  let usualHome: string;

  beforeAll(async () => {
    const choice = store === 'containerd' ? { imageStore: store } : {};
    host = await addSwarmd(lab, await startMachine(lab, await lab.network(), 'm1', choice));
    await host.docker.ok(words(`swarm init --advertise-addr ${host.address}`));
    usualHome = await homeWith(lab, compose);
    const directory = lab.makeDirectory();
    const config = { version: 0.1, storage: { filesystem: { rootdirectory: directory } }, http: { addr: HUB } };
    await writeFile(`${directory}/config.yml`, JSON.stringify(config));
    const args = [`--net=/run/netns/${host.name}`, REGISTRY, 'serve', `${directory}/config.yml`];
    const registry = lab.keepKilled(new Program({ name: 'registry', command: 'nsenter', args }));
    registry.start();
    await registry.waitForOutput(/listening on/);
  }, LONG.timeout);

  /** A checkout whose folder `base` builds an image with this version in /version. */
  async function checkout(version: string, services: object = {}): Promise<string> {
    const folder = lab.makeDirectory();
    await mkdir(`${folder}/base`);
    await writeFile(`${folder}/base/Dockerfile`, 'FROM busybox\nCOPY version /\n');
    await writeFile(`${folder}/base/version`, version);
    await writeFile(`${folder}/compose.yaml`, JSON.stringify({ services }));
    return folder;
  }

  /** Returns all that the command printed. */
  async function run(command: string, args: string, cwd: string, { home = usualHome, env, code = 0 }: Run = {}) {
    const { socketPath, controlSocket } = host.swarmd;
    const reach = { DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socketPath}`, SWARM_SOCKET: controlSocket };
    const options = { cwd, env: { PATH: `${home}:${process.env['PATH']}`, ...reach, ...env }, ...LONG_CALL };
    const result = await runCommand(command, words(args), options);
    expect(result.code, result.stdout + result.stderr).toBe(code);
    return result.stdout + result.stderr;
  }

  function deploy(stack: string, folder: string, options: Run = {}): Promise<string> {
    return run(SWARMCTL, `stack deploy ${stack} ${options.flags ?? '--yes'}`, folder, options);
  }

  async function make(image: string, version: string): Promise<void> {
    const folder = await checkout(version);
    await run('docker', `build --tag ${image} base`, folder);
    if (image.startsWith(HUB)) await run('docker', `push ${image}`, folder);
  }

  function versions(...services: readonly string[]): Promise<readonly string[]> {
    const versionOf = async (service: string): Promise<string> =>
      host.engine.ok(words(`exec ${(await containersOf(host.engine, service))[0]?.ID} cat /version`));
    return Promise.all(services.map(versionOf));
  }

  const taskIds = async (service: string) => (await runningTasks(host.docker, service)).map(({ ID }) => ID);
  const ownNames = () => host.engine.ok(words('images --quiet swarmkit.invalid/building'));

  it('are those that the deployment has built, although another builds the same names meanwhile', LONG, async () => {
    const derived = { dockerfile_inline: 'FROM first\nENV A=1', additional_contexts: { first: 'service:web' } };
    const services = { web: { ...IDLE, build: 'base', image: 'acme-web' }, api: IDLE };
    const [prod, stage] = await Promise.all([checkout('prod', services), checkout('stage', services)]);
    const override = JSON.stringify({ services: { api: { build: derived, image: 'acme-api' } } });
    for (const folder of [prod, stage]) await writeFile(`${folder}/compose.override.yaml`, override);
    // This docker command holds the deployment between its build and its next step.
    const home = await homeWith(lab, compose);
    await rm(`${home}/docker`);
    const pause = `${NEWEST_CLI} "$@" || exit; touch ${home}/built; until [ -e ${home}/go ]; do sleep 0.1; done`;
    const script = `#!/bin/sh\ncase "$*" in compose*' build '*) ${pause};; *) exec ${NEWEST_CLI} "$@";; esac\n`;
    await writeFile(`${home}/docker`, script, { mode: 0o755 });
    const second = waitFor('the first build', async () => existsSync(`${home}/built`), LONG_CALL)
      .then(() => deploy('stage', stage))
      .finally(() => writeFileSync(`${home}/go`, ''));
    await Promise.all([deploy('prod', prod, { home }), second]);
    expect(await versions('prod_web', 'prod_api', 'stage_web', 'stage_api')).toEqual(words('prod prod stage stage'));
    expect(await ownNames()).toBe('');
  });

  it('replace no task under another Compose, and are refused for another processor', LONG, async () => {
    const folder = await checkout('one', { web: { ...IDLE, build: 'base' } });
    await deploy('same', folder);
    const before = await taskIds('same_web');
    expect(
      await deploy('same', folder, { home: await homeWith(lab, otherCompose), flags: '--yes --verbose' }),
    ).toContain('same_web: stays');

    await writeFile(`${folder}/base/Dockerfile`, 'FROM scratch\nCOPY version /\n');
    const env = { DOCKER_DEFAULT_PLATFORM: 'linux/s390x' };
    expect(await deploy('same', folder, { env, code: 1 })).toMatch(
      /services\.web: its image is for s390x, and the nodes are \w+: it was built with DOCKER_DEFAULT_PLATFORM=linux\/s390x/,
    );
    expect(await taskIds('same_web')).toEqual(before);
    expect(await ownNames()).toBe('');
  });

  it('have one digest for each name, whatever was pushed or set by hand', LONG, async () => {
    const service = { ...IDLE, image: `${HUB}/m` };
    const deployWith = async (services: object, options?: Run) => deploy('one', await checkout('', services), options);
    await make(service.image, 'old');
    await deployWith({ web: service });
    await make(service.image, 'new');
    await make(`${HUB}/m:fix`, 'fix');
    expect(await deployWith({ web: service, worker: service })).toMatch(
      /tag \S+\/m:latest has moved.*pull_policy: always/,
    );
    expect(await versions('one_web', 'one_worker')).toEqual(['old', 'old']);

    await host.docker.ok(words(`service update --detach --image ${HUB}/m:fix one_web`));
    expect(await deployWith({ web: service, worker: service }, { flags: '--yes --verbose' })).toMatch(
      /one_web: changes\n.*m:fix.* -> .*m:latest/,
    );
    expect(await versions('one_web', 'one_worker')).toEqual(['old', 'old']);

    await deployWith({ web: service, worker: { ...service, pull_policy: 'always' } });
    expect(await versions('one_web', 'one_worker')).toEqual(['new', 'new']);
    expect(await deployWith({ web: { ...service, image: `${HUB}/m:typo` } }, { flags: '--plan' })).toContain(
      `warning: ${HUB}/m:typo does not exist in its registry`,
    );
  });

  it('follow new content under a name that no registry has', LONG, async () => {
    const image = `${HUB}/mine`;
    const folder = await checkout('', { web: { ...IDLE, image } });
    for (const version of ['old', 'new']) {
      await make('mine', version);
      await host.engine.ok(words(`tag mine ${image}`));
      await deploy('mine', folder);
      expect(await versions('mine_web')).toEqual([version]);
    }
    expect(await deploy('mine', folder, { flags: '--plan --verbose' })).toContain('mine_web: stays');
  });
}
