import { symlink, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { writeFiles } from '../../support/compose/live-project.js';
import { MACHINES } from '../../support/installation/machines.js';
import { COMPOSE_5, NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { SWARMD, type Swarmd } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Host } from '../../support/traffic/host.js';

const PROJECT = {
  'compose.yaml': `
x-idle: &idle { command: sleep 9999, stop_signal: SIGKILL }
services:
  web:
    <<: *idle
    build: web
    env_file: web.env
    environment: { PASSWORD: "\${PASSWORD:?}", MODE: "\${MODE:-test}", API_KEY: "\${API_KEY:-}" }
  worker:
    <<: *idle
    build: worker
    environment: { MODE: "\${MODE:-test}" }
`,
  'web/Dockerfile': 'FROM busybox\nLABEL part=web',
  'worker/Dockerfile': 'FROM busybox\nLABEL part=worker',
};

const ENV_FILES = { '.env': "export PASSWORD='sesame$1' # ours\r\nMODE=live\r\n", 'web.env': 'TOKEN=sesame-${MODE}\n' };
const AWKWARD = 'sesame "a" \'b\' \\n \\$c ${d} $$ # é\n\\0123 \\';
const KEY = '-----BEGIN KEY-----\r\nsesame-in-a-key\n-----END KEY-----\n';
const TEMPLATE = '{{.Node.Hostname}} {{ .Task.Title }} {{"{{"}}';

const KEYS = `
services:
  app:
    image: busybox
    command: sleep 9999
    stop_signal: SIGKILL
    env_file: keys.env
    environment: { KEY: "\${KEY}", BOTH: "{{.Task.Slot}} \${TEMPLATE}" }
    secrets: [key]
secrets:
  key: { environment: KEY }
`;

requires({ ...MACHINES, newestClients: true, compose5: true })("a stack's stored variables", () => {
  const lab = useLab();
  const [home, home5, root] = [lab.makeDirectory(), lab.makeDirectory(), lab.makeDirectory()];
  const [server, clone] = [`${root}/app`, `${root}/clones/app`];
  let host: Host;
  let swarmd: Swarmd;

  async function shell(script: string, { cwd = clone, code = 0, stdin = '' } = {}): Promise<string> {
    const env = {
      PATH: `${home}:${process.env['PATH']}`,
      DOCKER_CONFIG: home,
      DOCKER_HOST: `unix://${swarmd.socketPath}`,
      SWARM_SOCKET: swarmd.controlSocket,
    };
    const result = await runCommand('sh', ['-ec', script], { cwd, env, stdin, ...HEAVY });
    const said = result.stdout + result.stderr;
    expect(result.code, `${script}\n${said}`).toBe(code);
    if (!/printf|--print/.test(script)) expect(said).not.toContain('sesame');
    return said;
  }

  const printenv = (service: string, names: string) =>
    shell(`swarmctl stack exec shop ${service} sh -c 'printf %s, ${names.replace(/\w+/g, '"$$$&"')}'`);

  async function expectNoChange(prefix = ''): Promise<void> {
    const plan = await shell(`${prefix} swarmctl stack deploy shop --plan --verbose`);
    expect(plan.match(/^service \S+ stays as it is/gm)).toHaveLength(2);
  }

  beforeAll(async () => {
    host = await Host.start(lab, 'n1', await (await lab.network()).namespace(), SWARMD);
    ({ swarmd } = host);
    await host.docker.ok(words(`swarm init --advertise-addr ${host.namespace.address}`));
    const links = { docker: NEWEST_CLI, 'cli-plugins': NEWEST_PLUGINS, swarmctl: SWARMCTL };
    for (const [name, target] of Object.entries(links)) await symlink(target, `${home}/${name}`);
    await writeFiles(server, { ...PROJECT, ...ENV_FILES });
    await writeFiles(clone, PROJECT);
    await shell(`mkdir ${home5}/cli-plugins; ln -s ${COMPOSE_5} ${home5}/cli-plugins`);
  });

  beforeAll(async () => void (await shell('docker compose up -d', { cwd: server })));

  it("count in a takeover's plan from a clean clone, which stores nothing", async () => {
    const plan = await shell('swarmctl stack deploy shop --adopt --plan');
    expect(plan).toMatch(/app\/\.env on .*app\/web\.env on .*the adoption stores these variables/);
    expect(plan).not.toMatch(/(changed|emptied|removed) variables/);
    expect(JSON.parse(await shell('swarmctl stack env ls shop --json'))).toEqual([]);
  });

  it('come from the server with a takeover, and reach only the services that had them', async () => {
    await shell('swarmctl stack deploy shop --adopt --yes');
    expect(await printenv('web', 'PASSWORD MODE TOKEN')).toBe('sesame$1,live,sesame-live,');
    expect(await printenv('worker', 'PASSWORD MODE TOKEN')).toBe(',live,,');
    await expectNoChange();
  });

  it('change only the services that a deployment names, and build no other', async () => {
    await shell('swarmctl stack env set shop PASSWORD', { stdin: AWKWARD });
    await shell('swarmctl stack env set shop MODE=stored');
    await writeFiles(server, { 'worker/Dockerfile': 'broken', '.env': `${ENV_FILES['.env']}API_KEY=sesame` });
    const said = await shell('swarmctl stack deploy shop web --yes', { cwd: server });
    expect(said).toContain('.env: the stored values of MODE, PASSWORD differ');
    const aboutWorker = said.split('\n').filter((line) => line.includes('worker'));
    expect(aboutWorker).toEqual([
      expect.stringMatching(/^warning: shop_web gets the new MODE, but shop_worker does not/),
    ]);
    expect(await printenv('web', 'PASSWORD MODE API_KEY')).toBe(`${AWKWARD},stored,sesame,`);
    expect(await printenv('worker', 'MODE')).toBe('live,');
  });

  it('give way to --env-file and to the shell', async () => {
    const print = 'swarmctl stack deploy shop worker --print --env-file ../other.env';
    expect(await shell(`echo MODE=file >../other.env; ${print}`)).toContain('"MODE": "file"');
    expect(await shell(`MODE=shell ${print}`)).toContain('"MODE": "shell"');
  });

  it('do not hide that a clone lacks a value of the last deployment', async () => {
    expect(await shell('swarmctl stack deploy shop --yes', { code: 1 })).toMatch(
      /without it API_KEY would become empty.*stack env import shop \.env.*--env-file \/dev\/null/,
    );
    expect(await shell('swarmctl stack deploy shop --plan --env-file /dev/null')).toContain(
      'removes the password in API_KEY of shop_web',
    );
  });

  it('are imported as Compose reads them, and as they were printed', async () => {
    expect(await shell('swarmctl stack env import shop -', { stdin: 'A="sesame', code: 1 })).toContain('line 1');
    await shell('swarmctl stack env rm shop MODE; swarmctl stack env ls shop --print >../printed.env');
    await shell('swarmctl stack env rm shop --all; swarmctl stack env import shop', { cwd: server });
    await shell('swarmctl stack env import shop ../printed.env --replace');
    expect(await shell('swarmctl stack env import shop', { cwd: server })).toContain('of PASSWORD differ, and stay');
    await shell('swarmctl stack deploy shop --yes');
    expect(await printenv('web', 'PASSWORD MODE API_KEY TOKEN')).toBe(`${AWKWARD},live,sesame,sesame-live,`);
  });

  it('say which of them are deployed, and refuse a change that no service would read', async () => {
    const states = async () => {
      const listed = JSON.parse(await shell('swarmctl stack env ls shop --json')) as Record<string, string>[];
      return listed.map(({ name, deployed }) => `${name} ${deployed}`).join(', ');
    };
    expect(await states()).toBe('API_KEY yes, MODE yes, PASSWORD yes, TOKEN yes');
    expect(await shell('swarmctl stack env set shop TOKEN=sesame', { code: 1 })).toContain('--for web.env TOKEN=');
    expect(await shell('swarmctl stack env set shop MOOD=a MODE=next')).toContain('did not read MOOD');
    expect(await shell('swarmctl stack deploy shop worker --yes')).toContain(
      'reads these stored variables for .env: MOOD',
    );
    expect(await states()).toBe('API_KEY yes, MODE no, MOOD unused, PASSWORD yes, TOKEN yes');
    await shell(
      'swarmctl stack env rm shop MOOD; swarmctl stack env set shop MODE=live; swarmctl stack deploy shop --yes',
    );
  });

  it('arrive byte for byte, and stay out of the output of a failed deployment', async () => {
    const deploy = 'swarmctl stack deploy keys --yes --file keys.yaml';
    await writeFiles(clone, { 'keys.yaml': KEYS });
    await shell('swarmctl stack env set keys KEY', { stdin: KEY });
    await shell('swarmctl stack env set keys --for keys.env INNER', { stdin: TEMPLATE });
    await shell('swarmctl stack env set keys TEMPLATE', { stdin: TEMPLATE });
    expect(await shell(deploy)).toContain('environment.BOTH: the swarm fills in its template');
    const script = 'cat /run/secrets/key; printf %s, "$KEY" "$INNER" "$BOTH"';
    expect(await shell(`swarmctl stack exec keys app sh -c '${script}'`)).toBe(
      `${KEY}${KEY},${TEMPLATE},1 ${TEMPLATE},`,
    );
    expect(await shell('swarmctl stack env ls keys')).not.toMatch(/ (no|unknown|unused)$/m);
    expect(await shell('swarmctl stack env set keys INNER=a', { code: 1 })).toContain('--for keys.env INNER=');
    await shell('swarmctl stack env set keys TEMPLATE=a UNREAD=a');
    expect(await shell('swarmctl stack env ls keys')).toMatch(/^KEY .* yes\nTEMPLATE .* no\nUNREAD .* unused$/m);
    await writeFiles(clone, { 'keys.yaml': KEYS.replace('sleep 9999', '["worker --key ${KEY}"]') });
    expect(await shell(deploy, { code: 1 })).toMatch(/exec: "worker .*\(hidden\)/);
    await shell('swarmctl stack rm keys');
  });

  it('let a clean clone plan no change against a restored swarm, also with Compose 5', async () => {
    await writeFile(`${root}/key`, 'the passphrase of this test\n', { mode: 0o600 });
    await shell(`swarmctl cluster backup ${root}/backup --key-file ${root}/key; docker swarm leave --force`);
    await swarmd.stop();
    expect(swarmd.program.output).not.toContain('sesame');
    const { dockerd, namespace } = host;
    const args = words(
      `--engine-addr unix://${dockerd.socketPath} --restore ${root}/backup --restore-key-file ${root}/key --advertise-remote-api ${namespace.address}:2377`,
    );
    swarmd = lab.swarmd('restored', { executor: 'docker', netns: namespace.name, args });
    await swarmd.startActive();
    await expectNoChange();
    await expectNoChange(`DOCKER_CONFIG=${home5}`);
  });
});
