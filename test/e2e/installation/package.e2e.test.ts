import {
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';

import { beforeAll, describe, expect, it } from 'vitest';

import { words, runCommand, type CommandResult } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { compileLibraryFiles, runExamples, runGuide } from '../../support/installation/library.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { NODE, npm, packCheckout, ROOT } from '../../support/installation/package.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { installedClis, NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { converged } from '../../support/lab/swarm.js';

/** A deployment builds and starts tasks, beside other test files. */
const LONG = { timeout: 300_000 };

/** What the installed package may take, with the native library that this test leaves out. */
const BYTES_MAX = 35e6 - 2.5e6;

/** Installs this repository's Node.js for `npm install NAME@VERSION --prefix DIRECTORY`. */
const NPM = `#!/bin/sh
[ "$1" = install ] && [ -z "$OFFLINE" ] || exit 1
bin=$4/node_modules/\${2%@*}/bin
mkdir -p "$bin"
ln -s '${NODE}' "$bin/node"
`;

const PROGRAMS = ['swarmd', 'swarmctl', 'swarm', 'swarm-rafttool'];

/**
 * Installs the tarball of this repository with npm in another directory. It contacts no registry: the only external
 * dependency is a link to this repository's, and a stand-in for npm hands out its Node.js.
 */
requires({ cli: true })('the package', () => {
  const lab = useLab();
  const home = lab.makeDirectory('home');
  const bin = `${home}/node_modules/.bin`;
  const path = `${home}/old:${process.env['PATH']}`;

  let installed: { readonly commands: readonly string[]; readonly bytes: number };

  beforeAll(async () => {
    const tarball = await packCheckout(home);
    writeFileSync(`${home}/package.json`, '{ "type": "module" }');
    await npm(home, ['install', '--offline', '--ignore-scripts', `${ROOT}node_modules/@bufbuild/protobuf`, tarball]);
    installed = {
      commands: readdirSync(bin),
      bytes: Number.parseInt((await runCommand('du', ['-sLB1', `${home}/node_modules`])).stdout, 10),
    };
    for (const name of ['deploy-shop.ts', 'shop']) {
      cpSync(`${home}/node_modules/swarmkit-ts/examples/${name}`, `${home}/${name}`, { recursive: true });
    }
    mkdirSync(`${home}/old`);
    writeFileSync(`${home}/old/node`, '#!/bin/sh\n[ "$1" = --version ] && echo v20.11.0\n', { mode: 0o755 });
    writeFileSync(`${home}/old/npm`, NPM, { mode: 0o755 });
  });

  function run(program: string, args: readonly string[]): Promise<CommandResult> {
    return runCommand(`${bin}/${program}`, args, { env: { PATH: path } });
  }

  it("is small, and adds no node to the project's scripts", () => {
    expect(installed.commands.toSorted()).toEqual([...PROGRAMS, 'swarmkit-ts'].sort());
    expect(installed.bytes).toBeLessThan(BYTES_MAX);
  });

  it('has every program, which works even with an older Node.js in PATH', async () => {
    const version = expect.stringMatching(/^(swarm version )?\d+\.\d+\.\d+/);
    for (const { code, stdout } of await Promise.all(PROGRAMS.map((program) => run(program, ['--version'])))) {
      expect([code, stdout]).toEqual([0, version]);
    }
    expect(await run('swarmkit-ts', ['swarmctl', '--version'])).toMatchObject({ code: 0, stdout: version });
    expect((await run('swarmkit-ts', ['--help'])).stdout).toContain('--once');
    expect(existsSync(`${home}/node_modules/swarmkit-ts/src`)).toBe(false);
    expect(existsSync(`${home}/node_modules/swarmkit-ts/dist/programs/dashboard/page.js`)).toBe(true);
    const licences = readFileSync(`${home}/node_modules/swarmkit-ts/dist/THIRD-PARTY-LICENSES`, 'utf8');
    expect(licences).toMatch(/^preact [\d.]+$.*^Node\.js [\d.]+$/ms);
  });

  it('reports wrong usage of swarmd as of swarmctl', async () => {
    for (const program of ['swarmd', 'swarmctl']) {
      const stderr = expect.stringMatching(new RegExp(`^${program}: [^\\n]*start[^\\n]*\\n$`));
      expect(await run(program, ['--start'])).toEqual({ code: 2, stdout: '', stderr });
    }
  });

  it('shows a small swarm with npx, also in a directory whose name has to be quoted', async () => {
    const temporary = lab.makeDirectory("it's here");
    const env = { PATH: path, TMPDIR: temporary, npm_config_once: 'true' };
    const { code, stdout } = await runCommand(`${bin}/swarmkit-ts`, [], { env, timeoutMs: 120_000 });
    expect([code, stdout]).toEqual([0, expect.stringContaining('all 3 replicas answered over HTTP')]);
    const [line = ''] = /^ {2}docker -H .* service ps hello$/m.exec(stdout) ?? [];
    const { stdout: words } = await runCommand('sh', ['-c', line.replace('docker', "printf '%s\\n'")]);
    expect(words.split('\n')[1]).toMatch(/^unix:\/\/.*\/it's here\d+\/.*\/docker\.sock$/);
  });

  it('has a manual page for each program, and completion', async () => {
    const pages = globSync(`${home}/node_modules/swarmkit-ts/dist/man/*`).map((path) => path.split('/').at(-1));
    expect(new Set(pages)).toEqual(new Set(['swarm-rafttool.8', 'swarm.1', 'swarmctl.1', 'swarmd.8']));
    for (const program of ['swarm', 'swarmctl']) {
      const { stdout } = await run(program, ['completion', 'bash']);
      expect(stdout).toContain(`complete -F _${program} ${program}\n`);
    }
  });

  it('runs a swarm for the stock CLI', async () => {
    const swarmd = lab.swarmd('installed', { path: `${bin}/swarmd`, env: { PATH: path } });
    await swarmd.start();
    const docker = lab.cli(installedClis().at(-1)?.path ?? '', swarmd);
    await docker.ok(['swarm', 'init', ...(await lab.initFlags())]);
    await docker.ok(['service', 'create', '--detach', '--name', 'web', '--replicas', '2', 'busybox', 'sleep', '1000']);
    await converged(docker, 'web', 2);
    const { stdout: version } = await run('swarmd', ['--version']);
    expect(await docker.ok(['node', 'ls', '--format', '{{.EngineVersion}}'])).toBe(version.trim());
    expect(version).toContain(await docker.ok(['version', '--format', '{{.Server.GitCommit}}']));
    await docker.ok(['service', 'rm', 'web']);
  });

  it('exports the cluster simulator, and types for it and the client', async () => {
    const example = `${home}/simulate.ts`;
    copyFileSync(`${ROOT}examples/simulate.ts`, example);
    const { code, stdout } = await runCommand(NODE, [example]);
    expect([code, stdout]).toEqual([
      0,
      expect.stringMatching(/ s {2}w\d loses its power\n.* all replicas run on other machines\n$/),
    ]);
    const types = ['--types', 'node', '--typeRoots', `${ROOT}node_modules/@types`];
    const options = [
      '--noEmit',
      '--strict',
      '--module',
      'nodenext',
      '--target',
      'es2024',
      '--lib',
      'es2024,esnext.disposable',
    ];
    const checked = await runCommand(`${ROOT}node_modules/.bin/tsc`, [
      '--ignoreConfig',
      ...options,
      ...types,
      example,
      `${home}/deploy-shop.ts`,
    ]);
    expect(checked).toMatchObject({ code: 0, stdout: '' });
  });

  describe('as a library', () => {
    beforeAll(() => compileLibraryFiles(home));

    it("runs the README's program and the files of the guide", () => runGuide(home));

    it('runs the examples', () => runExamples(home));
  });

  it.each([
    ['node', "(await import('swarmkit-ts/node')).startNode({ stateDir: 'state' })", 'ClientError'],
    ['client', "(await import('swarmkit-ts/client')).connect()", 'ClientError'],
    ['simulation', "import('swarmkit-ts/simulation')", 'Error'],
  ])('says that its %s needs a newer Node.js', async (name, use, error) => {
    const [node, prelude] = await olderNode();
    const script = `${prelude}; await ${use}.catch((error) => console.log(String(error)));`;
    const { stdout, stderr } = await runCommand(node, ['--input-type=module', '--eval', script], { cwd: home });
    expect(stdout + stderr).toMatch(new RegExp(`^${error}: the ${name} needs Node.js 24 or later, not v`));
  });

  requires({ ...MACHINES, newestClients: true, postgres: true })('its client', () => {
    const tools = lab.makeDirectory();
    let host: OurMachine;

    beforeAll(async () => {
      host = await addSwarmd(lab, await startMachine(lab, await lab.network(), 'm1'));
      await importPostgres('postgres:17', lab.makeDirectory(), [host.engine]);
      await host.engine.ok(words('tag busybox busybox:musl'));
      await host.docker.ok(words(`swarm init --advertise-addr ${host.address}`));
      symlinkSync(NEWEST_CLI, `${tools}/docker`);
      symlinkSync(NEWEST_PLUGINS, `${tools}/cli-plugins`);
    }, LONG.timeout);

    function script(args: readonly string[], variables: Record<string, string>): Promise<CommandResult> {
      const PATH = `${tools}:${process.env['PATH']}`;
      const env = { PATH, DOCKER_CONFIG: tools, DOCKER_HOST: `unix://${host.swarmd.socketPath}`, ...variables };
      return runCommand(NODE, args, { cwd: home, env, timeoutMs: LONG.timeout });
    }

    it('deploys examples/shop from a script, after saying what was wrong', LONG, async () => {
      const example = (SWARM_SOCKET: string, DB_PASSWORD = '') =>
        script(['deploy-shop.ts'], { SWARM_SOCKET, DB_PASSWORD });
      const failure = (text: RegExp) => ({ code: 1, stdout: '', stderr: expect.stringMatching(text) });
      const { controlSocket, socketPath } = host.swarmd;
      expect(await example(`${tools}/none`)).toEqual(
        failure(/^unreachable: no manager listens at .*none \(no such file/),
      );
      expect(await example(socketPath)).toEqual(failure(/^unreachable: no manager answers at .*control socket/));
      expect(await example(controlSocket)).toEqual(failure(/^refused: .*DB_PASSWORD.*set it in \.env/));
      const { code, stdout, stderr } = await example(controlSocket, 'secret');
      expect(code, stdout + stderr).toBe(0);
      expect(stdout).toMatch(/service shop_web: new.*shop runs as revision 1\n/s);
      expect(await host.docker.ok(words('service ls --filter name=shop_web --format {{.Replicas}}'))).toBe('2/2');
    });

    it('plans, deploys, follows and rolls back a stack file through a docker context', LONG, async () => {
      copyFileSync(`${ROOT}test/support/installation/client-script.ts`, `${home}/client-script.ts`);
      await host.docker.ok(['config', 'create', 'motto', `${home}/package.json`]);
      const { code, stdout, stderr } = await script(['client-script.ts'], {});
      expect(code, stdout + stderr).toBe(0);
    });
  });

  it('names the required Node.js version if npm cannot fetch it', async () => {
    rmSync(`${home}/node_modules/swarmkit-ts/node_modules`, { recursive: true, force: true });
    expect(await runCommand(`${bin}/swarmctl`, ['node', 'ls'], { env: { PATH: path, OFFLINE: '1' } })).toEqual({
      code: 1,
      stdout: '',
      stderr: expect.stringMatching(/^swarmctl: needs Node\.js 24 or later, and PATH has v20\.11\.0: install .*\n$/m),
    });
  });
});

/** An older Node.js from PATH. Without one: ours, and code that gives it an older version and hides `node:sqlite`. */
async function olderNode(): Promise<readonly [path: string, prelude: string]> {
  for (const node of (process.env['PATH'] ?? '').split(':').map((directory) => `${directory}/node`)) {
    if (existsSync(node) && /^v2[0-3]\./.test((await runCommand(node, ['--version'])).stdout)) return [node, ''];
  }
  const prelude = `Object.defineProperty(process.versions, 'node', { value: '20.20.0' });
    const { registerHooks } = await import('node:module');
    registerHooks({ resolve: (name, context, next) => next(name === 'node:sqlite' ? 'node:no-sqlite' : name, context) })`;
  return [NODE, prelude];
}
