import { mkdir, symlink } from 'node:fs/promises';

import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';

import { writeFiles } from '../../support/compose/live-project.js';
import { runCommand } from '../../support/engines/docker-cli.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { eventually } from '../../support/networks/probes.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const BUSY_TAKEOVERS = Number(process.env['BUSY_TAKEOVERS'] ?? 2);

const IDLE = { image: 'busybox', pull_policy: 'never', command: ['sleep', '9999'], stop_signal: 'SIGKILL' };

/** Keeps 5,000 session files outside its volumes, and replaces some of them all the time. */
const SESSIONS = `mkdir /sessions; cd /sessions; seq 5000 | xargs touch; touch /ready
  for old in $$(seq 10 10 5000); do rm $$(seq $$((old - 9)) $$old); seq $$((old + 4991)) $$((old + 5000)) | xargs touch; sleep 0.2; done`;

const WEB = {
  ...IDLE,
  volumes: ['./challenges:/challenges:ro', './exports:/exports:ro', './tls/site.key:/site.key:ro', './data:/data'],
  configs: [{ source: 'motd', target: '/etc/motd' }],
  healthcheck: { test: ['CMD', 'no-such-program'], interval: '1s', retries: 1 },
};
const FORGOTTEN = { ...IDLE, command: ['false'], restart: 'always' };

function projectWith(web: object = {}, forgotten: object = {}, more: object = {}) {
  const services = {
    web: { ...WEB, ...web },
    forgotten: { ...FORGOTTEN, ...forgotten },
    export: { ...IDLE, profiles: ['tools'], volumes: ['./exports:/out'] },
  };
  return {
    'compose.yaml': JSON.stringify({ services, configs: { motd: { content: 'hello' } }, ...more }),
    'challenges/.gitkeep': '',
    'exports/README': 'cron fills this folder',
  };
}

const corrected = (more = {}) => projectWith({ healthcheck: { disable: true } }, { deploy: { replicas: 0 } }, more);

requires({ ...MACHINES, newestClients: true })('a takeover on an untidy server with the containerd image store', () => {
  const lab = useLab();
  const step = useSteps();
  const home = lab.makeDirectory();
  const server = `${home}/srv/app`;
  const checkout = `${home}/checkout/app`;
  const media = `${home}/photos/data/media`;
  let machine: OurMachine;

  /** Runs a script in a folder, with swarmd's socket as Docker's. The shell keeps the links in the folder's path. */
  async function shell(folder: string, script: string, expected = 0): Promise<string> {
    const { socketPath, controlSocket } = machine.swarmd;
    const docker = { DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socketPath}` };
    const env = { ...docker, PATH: `${home}:${process.env['PATH']}`, COLUMNS: '999' };
    const swarmctl = `swarmctl() { ${SWARMCTL} --socket ${controlSocket} "$@"; }`;
    const args = ['-ec', `exec 2>&1; cd "$1"; ${swarmctl}; ${script}`, 'sh', folder];
    const { code, stdout } = await runCommand('sh', args, { env, timeoutMs: STEP_TIMEOUT_MS });
    expect(code, `${script}\n${stdout}`).toBe(expected);
    return stdout;
  }

  afterAll(() => runCommand('umount', ['--lazy', media]));

  beforeAll(async () => {
    // The engine and swarmd copy the mounts that exist when they start.
    await mkdir(media, { recursive: true });
    await runCommand('mount', ['-t', 'tmpfs', 'tmpfs', media]);
    machine = await addSwarmd(lab, await startMachine(lab, await lab.network(), 'm1', { imageStore: 'containerd' }));
    await symlink(NEWEST_CLI, `${home}/docker`);
    await symlink(NEWEST_PLUGINS, `${home}/cli-plugins`);
    await mkdir(`${home}/disk`);
    await symlink(`${home}/disk`, `${home}/srv`);
    await writeFiles(server, { ...projectWith(), 'tls/site.key': 'private', 'data/db': 'rows' });
    await writeFiles(checkout, projectWith());
    await shell(server, `docker compose up -d; docker swarm init --advertise-addr ${machine.address}`);
    await shell(checkout, 'git init --quiet; git add .');
  }, STEP_TIMEOUT_MS);

  step('names a failing check and a service that restarts for ever, and stops nothing', async () => {
    const inspect = (format: string, name: string) => shell(server, `docker inspect -f '${format}' ${name}`);
    await eventually(async () => {
      expect(await inspect('{{.State.Health.Status}}', 'app-web-1')).toBe('unhealthy\n');
      expect(Number(await inspect('{{.RestartCount}}', 'app-forgotten-1'))).toBeGreaterThan(2);
    }, HEAVY);
    const startedAt = await inspect('{{.State.StartedAt}}', 'app-web-1');
    const told = await shell(checkout, 'swarmctl stack deploy app --adopt --yes', 1);
    expect(told).toContain('services.web: app-web-1 is unhealthy');
    expect(told).toContain('services.forgotten: app-forgotten-1 keeps restarting');
    expect(await inspect('{{.State.StartedAt}}', 'app-web-1')).toBe(startedAt);
  });

  step('succeeds as the refusal advises, and what the server writes later still arrives', async () => {
    await writeFiles(checkout, corrected());
    expect(await shell(checkout, 'swarmctl stack deploy app --adopt --yes')).not.toContain('starts without');
    await writeFiles(server, { 'challenges/token': 'token', 'exports/today': 'today' });
    const read = 'swarmctl task exec app_web.1 cat /challenges/token /exports/today /site.key /data/db </dev/null';
    expect(await shell(checkout, read)).toBe('tokentodayprivaterows');
  });

  step('prints at most three lines for an unchanged deployment', async () => {
    const told = await shell(checkout, 'swarmctl stack deploy app --yes');
    expect(told.trim().split('\n').slice(3), told).toEqual([]);
  });

  step("refuses to replace the server's key by nothing", async () => {
    await writeFiles(checkout, corrected({ 'x-swarmkit-folders': { './tls/site.key': { from: 'here' } } }));
    expect(await shell(checkout, 'swarmctl stack deploy app --yes', 1)).toContain('this checkout lacks it');
  });

  const composeFile = (services: object) => ({ 'compose.yaml': JSON.stringify({ services }) });

  useSteps()('surprise: a disk is mounted inside a folder', async () => {
    const folder = `${home}/photos`;
    const web = { ...IDLE, network_mode: 'none', volumes: ['./data:/data'] };
    await writeFiles(folder, composeFile({ web }));
    const refusal = `${media}: a file system is mounted there on m1`;
    expect(await shell(folder, 'swarmctl stack deploy photos --yes', 1)).toContain(refusal);
    await shell(folder, 'docker compose up -d; docker exec photos-web-1 touch /data/media/cat');
    const adopt = 'swarmctl stack deploy photos --adopt --yes';
    expect(await shell(folder, adopt, 1)).toContain(refusal);

    // The remedy, in each mount namespace of the machine.
    const disk = `${home}/photo-disk`;
    await mkdir(disk);
    const move = `if mountpoint -q ${media}; then mountpoint -q ${disk} || mount --bind ${media} ${disk}; umount ${media}; fi`;
    const pids = `$(ip netns pids ${machine.name})`;
    await shell(folder, `for pid in ${pids}; do nsenter --mount --target $pid sh -ec '${move}' || :; done`);
    onTestFinished(async () => void (await runCommand('umount', ['--lazy', disk])));
    await writeFiles(folder, composeFile({ web: { ...web, volumes: [...web.volumes, `${disk}:/data/media`] } }));
    expect(await shell(folder, adopt, 1)).toContain('is no longer what photos-web-1 has at /data/media');
    await shell(folder, `docker compose up -d; ${adopt}`);
    expect(await shell(folder, 'swarmctl task exec photos_web.1 ls /data/media </dev/null')).toBe('cat\n');
  });

  useSteps()('surprise: a folder was replaced while the container ran', async () => {
    const folder = `${home}/srv/blog`;
    const web = { ...IDLE, network_mode: 'none', volumes: ['./data:/data', '/data/cache'], tmpfs: ['/data/tmp'] };
    await writeFiles(folder, { ...composeFile({ web }), 'data/db': 'rows' });
    await shell(folder, 'docker compose up -d; mv data data.old');
    const adopt = 'swarmctl stack deploy blog --adopt --yes';
    expect(await shell(folder, adopt, 1)).toContain('is no longer what blog-web-1 has at /data,');
    const told = await shell(folder, `mkdir data; ${adopt}`, 1);
    expect(await shell(folder, `cat ${/\/proc\/\d+\/root\/data/.exec(told)?.[0]}/db`)).toBe('rows');
    await shell(folder, `rmdir data; mv data.old data; ${adopt}`);
    expect(await shell(folder, 'swarmctl task exec blog_web.1 cat /data/db </dev/null')).toBe('rows');
  });

  useSteps()("surprise: the checkout builds a broken image, and Compose's tags stay", async () => {
    const folder = `${home}/srv/built`;
    const files = composeFile({ web: { build: '.', network_mode: 'none', stop_signal: 'SIGKILL' } });
    await writeFiles(folder, { ...files, Dockerfile: 'FROM busybox\nCMD ["sleep", "9999"]' });
    await shell(folder, 'docker compose up -d');
    const list = "docker images --format '{{.Repository}} {{.ID}}' | grep -e ^built-web -e /building";
    const before = await shell(folder, list);
    await writeFiles(folder, { Dockerfile: 'FROM busybox\nCMD ["false"]' });
    expect(await shell(folder, 'swarmctl stack deploy built --adopt --yes --timeout 20s', 1)).toContain('run again');
    expect(await shell(folder, list)).toBe(before);
  });

  useSteps()("surprise: the image has a file that only the server's folder has", async () => {
    const [folder, laptop] = [`${home}/srv/baked`, `${home}/checkout/baked`];
    const web = { build: '.', network_mode: 'none', stop_signal: 'SIGKILL' };
    const files = { ...composeFile({ web }), Dockerfile: 'FROM busybox\nCOPY . /app\nCMD ["sleep", "9999"]' };
    await writeFiles(folder, { ...files, 'conf/local.ini': 'live' });
    await writeFiles(laptop, files);
    await shell(folder, 'docker compose up -d; echo later >cron.log');
    const adopt = 'swarmctl stack deploy baked --adopt --yes';
    expect(await shell(laptop, adopt, 1)).toContain(`Compose has built web with conf/local.ini in m1:${folder},`);
    await shell(laptop, `cp -r ${folder}/conf .; ${adopt}`);
    expect(await shell(laptop, 'swarmctl task exec baked_web.1 cat /app/conf/local.ini </dev/null')).toBe('live');
  });

  useSteps()(
    'surprise: a stopped container of another profile blocks no deployment, and can be recreated',
    async () => {
      const folder = `${home}/srv/tools`;
      await writeFiles(folder, composeFile({ web: IDLE, admin: { ...IDLE, profiles: ['admin'] } }));
      await shell(folder, 'docker compose --profile admin up -d; docker stop tools-admin-1');
      await shell(folder, 'swarmctl stack deploy tools --adopt --yes; swarmctl stack deploy tools --yes');
      await shell(
        folder,
        'swarmctl stack rm tools --to-compose --yes; docker compose --profile admin up -d --force-recreate',
      );
    },
  );

  useSteps()('surprise: cron rewrites a tracked file, and then a laptop deploys', async () => {
    const [folder, laptop] = [`${home}/srv/rates`, `${home}/checkout/rates`];
    const web = { ...IDLE, network_mode: 'none', volumes: ['./rates:/rates:ro'] };
    for (const path of [folder, laptop]) await writeFiles(path, { ...composeFile({ web }), 'rates/today': 'first' });
    await shell(folder, 'docker compose up -d; swarmctl stack deploy rates --adopt --yes');
    await shell(laptop, 'git init --quiet; git add .; git -c user.name=a -c user.email=a@b commit --quiet -m a');
    await writeFiles(folder, { 'rates/today': 'by cron' });
    await writeFiles(laptop, { 'rates/today': 'edited' });
    const deploy = 'swarmctl stack deploy rates --yes';
    const read = 'swarmctl task exec rates_web.1 cat /rates/today </dev/null';
    expect(await shell(laptop, deploy, 1)).toContain('rates/today, which git does not know');
    expect(await shell(laptop, read)).toBe('by cron');
    await writeFiles(folder, { 'rates/today': 'first' });
    await shell(laptop, deploy);
    expect(await shell(laptop, read)).toBe('edited');
  });

  useSteps()('surprise: a new clone takes the place of the project', async () => {
    const folder = `${home}/srv/album`;
    const web = { ...IDLE, network_mode: 'none', volumes: ['./uploads:/uploads'] };
    const clone = { ...composeFile({ web }), 'uploads/.gitkeep': '' };
    const deploy = 'swarmctl stack deploy album --yes';
    await writeFiles(folder, clone);
    await shell(folder, `${deploy}; ${deploy}; echo cat >uploads/photo; sleep 2; mv ${folder} ${folder}.old`);
    await writeFiles(folder, clone);
    expect(await shell(folder, deploy, 1)).toContain('was made anew');
    await shell(folder, `rm -r uploads; mv ${folder}.old/uploads .; ${deploy}`);
    expect(await shell(folder, 'swarmctl task exec album_web.1 cat /uploads/photo </dev/null')).toBe('cat\n');
  });

  useSteps()('surprise: a task ends while a new clone has the place of the project', async () => {
    const folder = `${home}/srv/gallery`;
    const web = { ...IDLE, network_mode: 'none', volumes: ['./uploads:/uploads'] };
    const clone = { ...composeFile({ web }), 'uploads/.gitkeep': '' };
    const deploy = 'swarmctl stack deploy gallery --yes';
    const read = 'swarmctl task exec gallery_web.1 cat /uploads/photo </dev/null';
    const containers = 'docker ps --quiet --filter name=gallery_web';
    await writeFiles(folder, clone);
    await shell(folder, `${deploy}; echo cat >uploads/photo; sleep 2; mv ${folder} ${folder}.old`);
    await writeFiles(folder, clone);
    expect(await shell(folder, 'swarmctl stack restart gallery', 1)).toContain(`${folder}/uploads was replaced`);
    await shell(folder, `docker kill $(${containers})`);
    await eventually(async () =>
      expect(await shell(folder, 'swarmctl cluster doctor || true')).toContain(`${folder}/uploads was replaced`),
    );
    expect(await shell(folder, containers)).toBe('');
    await shell(folder, `rm -r uploads; mv ${folder}.old/uploads .`);
    await eventually(async () => expect(await shell(folder, read)).toBe('cat\n'), HEAVY);

    await shell(folder, `rm -r ${folder}`);
    await writeFiles(folder, clone);
    const [lose] = /--lose \S+/.exec(await shell(folder, deploy, 1)) ?? [];
    await shell(folder, `${deploy} ${lose}; swarmctl stack restart gallery`);
    expect(await shell(folder, 'swarmctl task exec gallery_web.1 ls /uploads </dev/null')).toBe('');
  });

  useSteps()('surprise: the project is moved away, and then restarted', async () => {
    const folder = `${home}/srv/diary`;
    const web = { ...IDLE, network_mode: 'none', volumes: ['./pages:/pages'] };
    const read = 'swarmctl task exec diary_web.1 cat /pages/monday </dev/null';
    await writeFiles(folder, { ...composeFile({ web }), 'pages/monday': 'rain' });
    await shell(folder, `swarmctl stack deploy diary --yes; mv ${folder} ${folder}.old`);
    for (const restart of ['swarmctl stack restart diary', 'swarmctl service update --force diary_web']) {
      expect(await shell(home, restart, 1)).toContain(`put ${folder}/pages back`);
      expect(await shell(home, read)).toBe('rain');
    }
    await shell(
      home,
      `mv ${folder}.old ${folder}; swarmctl service update --force diary_web; swarmctl stack restart diary`,
    );
    expect(await shell(home, read)).toBe('rain');
  });

  useSteps()("surprise: a password's file was edited after the database had read it", async () => {
    const folder = `${home}/srv/vault`;
    const environment = { POSTGRES_PASSWORD_FILE: '/run/secrets/password' };
    const db = { ...IDLE, network_mode: 'none', environment, secrets: ['password'] };
    const file = {
      services: { db: { ...db, volumes: ['pg:/var/lib/postgresql/data'] } },
      volumes: { pg: {} },
      secrets: { password: { file: './password' } },
    };
    await writeFiles(folder, { 'compose.yaml': JSON.stringify(file), password: 'first' });
    const adopt = 'swarmctl stack deploy vault --adopt --yes';
    const told = await shell(folder, `docker compose up -d; printf second >password; ${adopt}`, 1);
    expect(told).toContain('was edited after vault-db-1 started');
    await shell(folder, `printf first >password; docker compose restart; ${adopt}`);
  });

  const busyStep = useSteps();
  for (let count = 1; count <= BUSY_TAKEOVERS; count++)
    busyStep(`takes over a container whose files come and go, and sets them aside: ${count}`, async () => {
      const name = `busy${count}`;
      const folder = `${home}/srv/${name}`;
      // The volume tells the task that it need not be busy too.
      const script = `if [ ! -e /state/once ]; then touch /state/once; ${SESSIONS}; fi; sleep 9999`;
      const web = { ...IDLE, command: ['sh', '-c', script], volumes: ['state:/state'], network_mode: 'none' };
      await writeFiles(folder, { 'compose.yaml': JSON.stringify({ services: { web }, volumes: { state: {} } }) });
      await shell(
        folder,
        `docker compose up -d; docker exec ${name}-web-1 sh -c 'until [ -e /ready ]; do sleep 0.2; done'`,
      );
      const told = await shell(folder, `swarmctl stack deploy ${name} --adopt --yes`);
      expect(told).toContain(`the containers of the Compose project ${name} are removed`);
      const oldCopy = `$(docker volume ls --quiet --filter name=${name}-web-1.swarmkit-old)`;
      const files = await shell(
        folder,
        `docker run --rm --network none -v ${oldCopy}:/old busybox ls /old/files/sessions`,
      );
      expect(files.split('\n').length).toBeGreaterThan(4_900);
      console.info(`${name}: the size was ${told.includes('cannot measure') ? 'unknown' : 'known'}`);
    });
});
