// Every kind of password and key is a word of its own. After a project's life, no such word may be in a wrong place.
import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { runCommand, words, type CommandResult } from '../../support/engines/docker-cli.js';
import { importRestic, startResticServer, type ResticServer } from '../../support/images/restic-image.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { Program } from '../../support/lab/program.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { eventually } from '../../support/networks/probes.js';
import { curl } from '../../support/proxy/pebble.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE } from '../../support/proxy/proxy-lab.js';
import { writeCheckout } from '../../support/releases/make-blog.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const KINDS = [
  'dotenv',
  'stored',
  'secret',
  'config',
  'login',
  'swarmlogin',
  'restic',
  'bucket',
  'auth',
  'page',
  'log',
  'alert',
] as const;
type Kind = (typeof KINDS)[number];

const WORD = Object.fromEntries(KINDS.map((kind) => [kind, `sesame-${kind}-word`])) as Record<Kind, string>;
const kindsIn = (text: string): readonly Kind[] => KINDS.filter((kind) => text.includes(WORD[kind]));

const [PUBLIC, PRIVATE, OTHER, OF_SWARM] = [5001, 5002, 5003, 5004];
const at = (port: number, path: string): string => `127.0.0.1:${port}/${path}`;

const SERVE = 'trap exit TERM; httpd -f -p 8080 -h /www & wait';

const SHOP = `
services:
  web:
    build: .
    image: ${at(PUBLIC, 'acme/shop')}
    command: [sh, -c, '\${START:-true}; mkdir /www; echo "$$PAGE" >/www/index.html; date >/files/started; echo "$$LINE"; ${SERVE}']
    environment: { DB_PASSWORD: $DB_PASSWORD, API_KEY: $API_KEY, PAGE: $PAGE, LINE: $LINE }
    secrets: [key, users]
    configs: [settings]
    volumes: [files:/files]
    deploy:
      labels: { com.swarmkit.host: "\${DOMAIN:-shop.example.test}:8080", com.swarmkit.host.auth: users }
      update_config: { monitor: 1s }
volumes: { files: { labels: { com.swarmkit.backup: "0 3 * * *" } } }
secrets: { key: { environment: KEY }, users: { environment: USERS } }
configs: { settings: { content: "token=$TOKEN" } }
`;

const BLOG = `
services:
  web:
    image: ${SITE_IMAGE}
    command: [sh, -c, 'mkdir /www; echo blog >/www/index.html; echo of the blog; ${SERVE}']
    deploy: { labels: { com.swarmkit.host: "blog.example.test:8080" } }
`;

const PRODUCTION = `DB_PASSWORD=${WORD.dotenv}\nKEY=${WORD.secret}\nUSERS=ann:${WORD.auth}\nTOKEN=${WORD.config}
PAGE=${WORD.page}\nLINE=${WORD.log}\n`;
const FOR_TESTS =
  'DB_PASSWORD=test\nAPI_KEY=test\nKEY=test\nUSERS=ann:test\nTOKEN=test\nPAGE=test\nLINE=of a preview\n';

requires({ ...PROXY_LAB, restic: true })('the passwords and keys of a project', () => {
  const lab = useLab();
  const step = useSteps();
  const [home, projects] = [lab.makeDirectory('home'), lab.makeDirectory('projects')];
  let swarm: ProxyLab;
  let repository: ResticServer;
  let registries: Program;
  /** All that the commands of the project's owner have printed. */
  let printed = '';

  /** @param user one of the swarm's users; by default, root on the manager. */
  function run(command: string, { project = 'shop', user = '', stdin = '', env = {} } = {}): Promise<CommandResult> {
    const { swarmd, namespace } = swarm.manager;
    const access = user
      ? { DOCKER_HOST: `tcp://${namespace.address}:2376`, DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: `${home}/${user}` }
      : { DOCKER_HOST: `unix://${swarmd.socketPath}`, SWARM_SOCKET: swarmd.controlSocket };
    const [program = '', ...args] = words(command.replace(/^swarmctl/, `$&${user && ' --context default'}`));
    return runCommand(program === 'docker' ? NEWEST_CLI : SWARMCTL, args, {
      cwd: `${projects}/${project}`,
      env: { PATH: `${home}:${process.env['PATH']}`, DOCKER_CONFIG: home, ...access, ...env },
      stdin,
      timeoutMs: STEP_TIMEOUT_MS,
    });
  }

  async function own(command: string, options: Parameters<typeof run>[1] = {}, expected = 0): Promise<void> {
    const { code, stdout, stderr } = await run(command, options);
    printed += stdout + stderr;
    expect(code, `${command}\n${stdout}${stderr}`).toBe(expected);
  }

  /** Runs a deployment. After each refusal, the user takes the next remedy, which returns further flags. */
  async function deploy(command: string, remedies: readonly (readonly [RegExp, () => string])[]): Promise<void> {
    const { code, stdout, stderr } = await run(command);
    printed += stdout + stderr;
    if (code === 0) return;
    const [[reason, follow] = [/it succeeds/, () => ''], ...rest] = remedies;
    expect(stdout + stderr).toMatch(reason);
    await deploy(`${command} ${follow()}`.trim(), rest);
  }

  function ignore(...lines: readonly string[]): string {
    writeFileSync(`${projects}/shop/.dockerignore`, lines.join('\n'));
    return '';
  }

  /** What a script prints, which may call docker as root on the manager. */
  async function asRoot(script: string): Promise<string> {
    const env = { PATH: `${home}:${process.env['PATH']}`, DOCKER_HOST: `unix://${swarm.manager.swarmd.socketPath}` };
    const { code, stdout, stderr } = await runCommand('sh', ['-ec', script], { env, ...HEAVY });
    expect(code, stderr).toBe(0);
    return stdout + stderr;
  }

  const containerOf = (service: string): string => `$(docker ps --quiet --filter 'name=^${service}\\.')`;
  const WORDS_ONLY = "| grep -aoE 'sesame-[a-z]+-word|COPIED' | sort -u";
  const page = (name: string, flags = '') =>
    curl(`--insecure --connect-to ::${swarm.manager.namespace.address}: https://${name}.example.test ${flags}`.trim());

  beforeAll(async () => {
    symlinkSync(NEWEST_CLI, `${home}/docker`);
    symlinkSync(NEWEST_PLUGINS, `${home}/cli-plugins`);
    swarm = await ProxyLab.start(lab, ['manager']);
    const { docker, namespace } = swarm.manager;
    repository = await startResticServer(swarm.lan.address);
    const script = `${REPOSITORY}/test/support/images/recording-registries.mjs`;
    const args = [`--net=/run/netns/${namespace.name}`, process.execPath, script, PUBLIC, PRIVATE, OTHER, OF_SWARM];
    registries = lab.keepKilled(new Program({ name: 'registries', command: 'nsenter', args: args.map(String) }));
    registries.start();
    await Promise.all([importRestic(lab.makeDirectory(), [docker]), swarm.enable()]);
    await registries.waitForOutput(/listening/);
    for (const port of [PRIVATE, OTHER, OF_SWARM]) await docker.ok(['tag', 'busybox', at(port, 'tool')]);
    mkdirSync(`${projects}/shop`);
    writeCheckout(`${projects}/blog`, { 'compose.yaml': BLOG });
    const files = {
      'compose.yaml': SHOP,
      Dockerfile: 'FROM busybox\nARG SOURCE=.\nCOPY ${SOURCE} /app\n',
      marker: 'COPIED',
      '.env': PRODUCTION,
      'preview.env': FOR_TESTS,
      'restic.env': `RESTIC_REPOSITORY=${repository.url}\nRESTIC_PASSWORD=${WORD.restic}\nAWS_SECRET_ACCESS_KEY=${WORD.bucket}\n`,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(`${projects}/shop/${name}`, text);
  }, STEP_TIMEOUT_MS);

  afterAll(() => repository?.[Symbol.dispose]());

  step('are used to build and deploy it, beside a blog', async () => {
    await own(`swarmctl stack env set shop API_KEY=${WORD.stored}`);
    await own('swarmctl alert add ops --url-file -', { stdin: `http://127.0.0.1:1/${WORD.alert}` });
    await deploy('swarmctl stack deploy shop --yes --verbose', [
      [/add the line restic.env/, () => ignore('restic.env')],
    ]);
    await own('swarmctl stack deploy blog --yes', { project: 'blog' });
    await eventually(async () => expect(await page('shop', `--user ann:${WORD.auth}`)).toContain(WORD.page), HEAVY);
    await eventually(async () => expect(await page('blog')).toBe('blog\n'), HEAVY);
    await expect(page('shop')).rejects.toThrow('401');
  });

  step('are used to back it up, to fail a release, and to update it', async () => {
    await own('swarmctl data backup shop_files');
    await own('swarmctl stack deploy shop --yes --verbose', { env: { START: 'exit 3' } }, 1);
    await own('swarmctl stack deploy shop --yes --verbose', { env: { START: 'echo second' } });
    await eventually(async () => expect(await page('shop', `--user ann:${WORD.auth}`)).toContain(WORD.page), HEAVY);
  });

  step('are used to pull from two registries, before a service changes to a third', async () => {
    await own(`docker login 127.0.0.1:${PRIVATE} --username ann --password-stdin`, { stdin: WORD.login });
    await own(`swarmctl registry login 127.0.0.1:${OF_SWARM} --username ann --password-stdin`, {
      stdin: WORD.swarmlogin,
    });
    const quick = '--quiet --update-monitor 1ms --stop-grace-period 0s';
    await own(`docker service create ${quick} --with-registry-auth --name tool ${at(PRIVATE, 'tool')} sleep 9999`);
    for (const port of [OTHER, OF_SWARM]) await own(`docker service update --quiet --image ${at(port, 'tool')} tool`);
  });

  step('lie beside it while a preview is deployed', async () => {
    await own(`swarmctl user add pulls --role deploy --previews shop-pr-* --out ${home}/pulls`);
    writeFileSync(`${projects}/shop/preview.yaml`, 'services: { web: { deploy: { labels: !override {} } } }');
    await deploy('swarmctl stack deploy shop-pr-1 --preview 1h --yes --file compose.yaml --file preview.yaml', [
      [/\.env: git does not track this file/, () => '--env-file preview.env'],
      [/add the line \.env/, () => ignore('restic.env', '.env')],
    ]);
  });

  it.each([
    ['a service has it as its env_file', { env_file: 'app/.env' }, {}],
    ['a service mounts it', { volumes: ['.:/app:ro'] }, {}],
    ['an included project reads it', {}, { include: ['app/compose.yaml'] }],
  ])('keep a preview from being deployed if %s, unless it is named or tracked', async (use, web, more) => {
    const project = use.replaceAll(' ', '-');
    const file = { services: { web: { image: SITE_IMAGE, ...web } }, ...more };
    const included = { services: { db: { image: SITE_IMAGE, environment: ['DB_PASSWORD'] } } };
    writeCheckout(`${projects}/${project}`, {
      'compose.yaml': JSON.stringify(file),
      'app/compose.yaml': JSON.stringify(included),
    });
    const path = 'volumes' in web ? '.env' : 'app/.env';
    writeFileSync(`${projects}/${project}/${path}`, PRODUCTION);
    const plan = 'swarmctl stack deploy shop-pr-2 --preview 1h --plan';
    const refused = await run(plan, { project });
    expect([refused.code, refused.stderr.replaceAll(/\s+/g, ' ')]).toEqual([1, expect.stringContaining(use)]);
    await own(`${plan} --env-file ${path}`, { project });
    execFileSync('git', ['add', '--force', path], { cwd: `${projects}/${project}` });
    await own(plan, { project });
  });

  it("keep a preview from being deployed if git does not track a secret's file, until it gets its own", async () => {
    const project = 'secret-file';
    writeCheckout(`${projects}/${project}`, {
      'compose.yaml': `services: { web: { image: ${SITE_IMAGE}, secrets: [key] } }\nsecrets: { key: { file: key.txt } }`,
      'preview.yaml': 'secrets: { key: !override { environment: TEST_KEY } }',
    });
    writeFileSync(`${projects}/${project}/key.txt`, WORD.secret);
    const plan = 'swarmctl stack deploy shop-pr-2 --preview 1h --plan';
    const refused = await run(plan, { project });
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('git does not track its file key.txt')]);
    await own(`${plan} --file compose.yaml --file preview.yaml`, { project, env: { TEST_KEY: 'test' } });
  });

  it("are in no image, except for the .env that production's Dockerfile copies", async () => {
    const images = "docker images --format '{{.Repository}}:{{.Tag}}' | grep";
    const ofShop = await asRoot(`docker save $(${images} shop | grep -v shop-pr-1) ${WORDS_ONLY}`);
    expect(ofShop).toContain('COPIED');
    expect(kindsIn(ofShop)).toEqual(kindsIn(PRODUCTION));
    expect(await asRoot(`docker save $(${images} shop-pr-1) ${WORDS_ONLY}`)).toBe('COPIED\n');
  });

  it('reach no registry, except for its own login', () => {
    const sentTo = (port: number) => registries.output.split('\n').filter((line) => line.startsWith(`${port} `));
    expect(sentTo(PUBLIC).filter((line) => !/^\d+ (GET|HEAD) /.test(line))).toEqual([]);
    expect(sentTo(OTHER)).not.toEqual([]);
    const found = [PUBLIC, PRIVATE, OTHER, OF_SWARM].map((port) => kindsIn(sentTo(port).join('\n')));
    expect(found).toEqual([[], ['login'], [], ['swarmlogin']]);
  });

  it("are in no output, in no log of the swarm or its jobs, and not in the backup's storage", async () => {
    for (const command of [
      'cluster doctor --verbose',
      'cluster history',
      'audit',
      'stack history shop',
      'stack deploy shop --plan --verbose',
      'stack logs shop files-backup',
      'alert ls',
      'registry ls',
      'proxy status',
      'data ls',
    ]) {
      const { stdout, stderr } = await run(`swarmctl ${command}`);
      expect(stdout, `${command}: ${stderr}`).not.toBe('');
      printed += stdout + stderr;
    }
    const stored = Buffer.concat([...repository.files.values()]).toString('latin1');
    const { swarmd, dockerd } = swarm.manager;
    const logs = swarmd.program.output + dockerd.program.output;
    // The failed release has printed nothing, so no deployment has quoted the application's log.
    expect([printed, logs, stored].map(kindsIn)).toEqual([[], [], []]);
  });

  it('are in no container of another stack, and not in one that gets its volumes', async () => {
    for (const service of ['blog_web', 'shop-pr-1_web']) {
      const id = containerOf(service);
      const files = `docker exec ${id} sh -c 'env; cat /run/secrets/* /settings /app/.env /app/* || true' 2>&1`;
      expect(kindsIn(await asRoot(`${files}; docker inspect ${id}`)), service).toEqual([]);
    }
    const tool = `docker run --rm --network none --volumes-from ${containerOf('shop_web')} busybox`;
    const seen = await asRoot(`${tool} sh -c 'ls -d /files; cat /run/secrets/* /settings || true'`);
    expect([seen.split('\n')[0], kindsIn(seen)]).toEqual(['/files', []]);
  });

  it("guard its pages from another stack's container", async () => {
    const template = `'{{(index .NetworkSettings.Networks "swarm-proxy").IPAddress}}'`;
    const address = (await asRoot(`docker inspect --format ${template} ${containerOf('shop_web')}`)).trim();
    const ofService = await asRoot("docker service inspect --format '{{json .Endpoint.VirtualIPs}}' shop_web");
    const hosts = [address, ...(ofService.match(/\d+\.\d+\.\d+\.\d+/g) ?? []), 'shop_web.swarm-proxy', 'shop_web'];
    const request = (host: string) => `echo -e "GET / HTTP/1.0\\n" | nc -w 2 ${host} 8080 &`;
    const ask = (from: string, some: readonly string[]) =>
      asRoot(`docker exec ${containerOf(from)} sh -c '${some.map(request).join(' ')} wait' 2>&1`);
    expect(kindsIn(await ask('shop_web', [address]))).toEqual(['page']);
    expect(kindsIn(await ask('blog_web', hosts))).toEqual([]);
  });

  it.each([
    ['blogger', '--role deploy --stack blog', 'blog', []],
    ['pulls', '', 'shop-pr-1', []],
    ['eye', '--role view', 'shop', ['log']],
  ])('are hidden from the user %s', { timeout: STEP_TIMEOUT_MS }, async (user, flags, stack, allowed) => {
    if (flags !== '') await own(`swarmctl user add ${user} ${flags} --out ${home}/${user}`);
    expect((await run(`swarmctl stack logs ${stack}`, { user })).stdout).toMatch(/of the blog|of a preview|sesame/);
    const configs = await asRoot('docker config ls --quiet');
    const seen = new Set<Kind>();
    for (const command of [
      'swarmctl stack logs shop',
      'swarmctl service logs shop_web --grep sesame',
      ...['shop_web', 'tool', 'shop_files-backup'].map((name) => `swarmctl service inspect ${name} --json`),
      'swarmctl stack history shop',
      'swarmctl stack env ls shop',
      'swarmctl task exec shop_web.1 env',
      'swarmctl cluster history',
      'docker service logs --details shop_web',
      'docker service inspect shop_web tool shop_files-backup',
      'docker stack ps --no-trunc shop',
      `docker config inspect --pretty ${configs.trim().replaceAll('\n', ' ')}`,
    ]) {
      const { stdout, stderr } = await run(command, { user });
      expect(stderr, command).not.toMatch(/unknown (option|command|flag)|too many arguments/);
      for (const kind of kindsIn(stdout + stderr)) seen.add(kind);
    }
    expect([...seen]).toEqual(allowed);
  });
});
