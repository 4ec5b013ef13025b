import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { Laptop } from '../../support/lab/laptop.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { eventually } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';
import { SlowLink } from '../../support/lab/slow-link.js';
import { containersOf, nodeIs, runningTasks } from '../../support/lab/swarm.js';

/** Each test deploys several times, beside other test files. */
const LONG = { timeout: 420_000 };

const IDLE = { command: ['sleep', '9999'], stop_signal: 'SIGKILL', deploy: { update_config: { monitor: '1ms' } } };
const ON_ALL = { ...IDLE, deploy: { ...IDLE.deploy, mode: 'global' } };

requires({ ...MACHINES, newestClients: true, ssh: true, registry: true })('from a laptop', () => {
  describe('a Compose project', check);
});

function check(): void {
  const lab = useLab(words('--insecure-registry 10.213.0.0/16'));
  let hosts: readonly [OurMachine, OurMachine];
  let laptop: Laptop;
  let link: SlowLink;
  afterAll(() => link[Symbol.dispose]());

  // The manager has the classic image store, and the others have containerd's.
  beforeAll(async () => {
    const network = await lab.network();
    const [manager, worker, own] = await Promise.all([
      startMachine(lab, network, 'm1').then((one) => addSwarmd(lab, one, words('--listen-users :2376'))),
      startMachine(lab, network, 'w1', { imageStore: 'containerd' }).then((one) => addSwarmd(lab, one)),
      startMachine(lab, network, 'laptop', { imageStore: 'containerd' }),
    ]);
    hosts = [manager, worker];
    await manager.docker.ok(words(`swarm init --advertise-addr ${manager.address}`));
    const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
    await worker.docker.ok(words(`swarm join --token ${token} ${manager.address}:2377`));
    await nodeIs(manager.docker, 'w1', 'Ready');
    laptop = await Laptop.start(lab, own, manager);
    link = await SlowLink.open(network.address, { host: manager.address, port: 22 });
    await laptop.addSshContext('far', link.address);
    await laptop.addUser('ci', '--role deploy --stack shop');
    await mkdir(`${laptop.checkout}/app`, { recursive: true });
    await writeFile(`${laptop.checkout}/app/Dockerfile`, 'FROM busybox\nCOPY version /\n');
  }, LONG.timeout);

  async function write(version: string, services: object): Promise<void> {
    await writeFile(`${laptop.checkout}/app/version`, version);
    await writeFile(`${laptop.checkout}/compose.yaml`, JSON.stringify({ services }));
  }

  /** Returns all that the command printed. */
  async function run(args: string, wanted = 0): Promise<string> {
    const { code, stdout, stderr } = await laptop.run(args);
    expect(code, stdout + stderr).toBe(wanted);
    return stdout + stderr;
  }

  async function versions(service: string): Promise<readonly string[]> {
    const found = hosts.map(async ({ engine }) =>
      Promise.all((await containersOf(engine, service)).map(({ ID }) => engine.ok(words(`exec ${ID} cat /version`)))),
    );
    return (await Promise.all(found)).flat();
  }

  const taskIds = async (service: string) => (await runningTasks(hosts[0].docker, service)).map(({ ID }) => ID).sort();

  /** The ssh programs that this laptop runs. */
  async function sshProcesses(): Promise<readonly string[]> {
    const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
    const lines = await Promise.all(pids.map((pid) => readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')));
    return lines.filter((line) => line.includes(laptop.checkout.replace(/shop$/, 'ssh_config')));
  }

  async function leavesNothing(): Promise<void> {
    await eventually(async () => expect([await sshProcesses(), await laptop.leftFiles()]).toEqual([[], []]));
  }

  it('is built and deployed with one login by ssh, and not pushed', LONG, async () => {
    const vendor = { ...IDLE, build: 'app', image: `${laptop.registry}/vendor/app:1` };
    await write('one', { web: { ...ON_ALL, build: 'app', environment: ['SEEN=${DOCKER_HOST:-}'] }, vendor });
    expect(await run('--context prod stack deploy blog --yes --no-cache')).not.toContain('pushes');
    expect(await versions('blog_vendor')).toEqual(['one']);
    expect((await laptop.run(`--silent http://${laptop.registry}/v2/_catalog`, 'curl')).stdout).toContain('[]');
    expect([laptop.logins, await versions('blog_web')]).toEqual([1, ['one', 'one']]);
    expect(await hosts[0].docker.ok(words('service inspect blog_web'))).not.toContain('swarmctl-');
    await leavesNothing();
  });

  it("leaves nothing behind after Ctrl-C in a build, and shares the user's own master", LONG, async () => {
    await laptop.configureSsh(`ControlMaster auto\nControlPath ${lab.makeDirectory()}/own`);
    const before = laptop.logins;
    const logs = laptop.begin('--context prod stack logs -f blog');
    await eventually(async () => expect(laptop.logins).toBe(before + 1));
    await write('one', {
      web: { ...IDLE, build: { dockerfile_inline: 'FROM busybox\nRUN sleep 999', network: 'none' } },
    });
    const build = laptop.begin(
      `--context prod stack deploy slow --yes --verbose --file ${laptop.checkout}/compose.yaml`,
    );
    await build.waitForOutput(/RUN sleep/, { timeoutMs: LONG.timeout });
    await build.stop('SIGINT');
    await logs.stop('SIGINT');
    expect([build.exitCode, laptop.logins]).toEqual([130, before + 1]);
    await leavesNothing();
    await laptop.configureSsh('');
  });

  it('needs no registry with the role deploy, which gets no image of another stack', LONG, async () => {
    await write('two', { web: { ...ON_ALL, build: 'app', image: 'blog-web' } });
    expect(await run('--context ci stack deploy shop --yes --verbose')).toMatch(
      /sending swarmkit.invalid\/blog-web:\w+-shop\n/,
    );
    expect([await versions('shop_web'), await versions('blog_web')]).toEqual([words('two two'), words('one one')]);
    const before = await taskIds('shop_web');
    expect(await run('--context ci stack deploy shop --yes --verbose')).not.toContain('received');
    expect(await taskIds('shop_web')).toEqual(before);

    const format = '{{.Spec.TaskTemplate.ContainerSpec.Image}}';
    const image = await hosts[0].docker.ok(words(`service inspect --format ${format} blog_web`));
    await write('two', { web: { ...ON_ALL, image } });
    expect(await run('--context ci stack deploy shop --yes', 1)).toContain('was built for another stack');
  });

  it('runs a service of an inactive profile, which leaves nothing in the stack', LONG, async () => {
    const tool = { build: 'app', profiles: ['tools'], secrets: ['key'], ports: ['80:80'] };
    const project = { services: { web: { ...ON_ALL, build: 'app' }, tool }, secrets: { key: { file: 'app/version' } } };
    await write('three', {});
    await writeFile(`${laptop.checkout}/compose.yaml`, JSON.stringify(project));
    const state = () =>
      Promise.all(['service ls --quiet', 'secret ls --quiet'].map((args) => hosts[0].docker.ok(words(args))));
    const before = await state();
    const { code, stdout, stderr } = await laptop.run(
      '--context ci stack run -T shop tool cat /version /run/secrets/key',
    );
    expect([code, stdout], stderr).toEqual([0, 'threethree']);
    expect(await state()).toEqual(before);
  });

  it('gives up at its time-out when the link goes silent', LONG, async () => {
    const waiting = laptop.begin(
      '--context far service create --name never --image busybox --constraint node.id==none --timeout 3s',
    );
    await waiting.waitForOutput(/> never /);
    link.isSilent = true;
    await waiting.waitForOutput(/gave up waiting/);
    await eventually(async () => expect(waiting.exitCode).toBe(1));
    link.isSilent = false;
    expect(waiting.output).toContain('the manager does not answer; the swarm continues');
    await leavesNothing();
  });

  it('shows why a command has failed while the link was broken', LONG, async () => {
    const script = 'echo up; until [ -e /go ]; do sleep 0.1; done; echo secret; echo no such table >&2; exit 3';
    const command = laptop.begin('--context far stack run -T blog web sh -c', script);
    await command.waitForOutput(/^up/m);
    link.cut();
    await command.waitForOutput(/waiting until the command has ended/);
    for (const { engine } of hosts) {
      const [id] = await engine.lines(words('ps --quiet --filter name=blog_web-run'));
      if (id !== undefined) await engine.run(words(`exec ${id} touch /go`));
    }
    await eventually(async () => expect(command.exitCode).toBe(1));
    expect(command.output).toMatch(/its error output ended with:\nno such table\n.*exit code 3/);
    expect(command.output).not.toContain('secret');
  });
}
