import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';

import { words, type DockerCli } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { installedClis } from '../runner/requirements.js';
import { converged, nodeIs } from '../lab/swarm.js';
import { swarmctl, swarmctlInside } from '../lab/swarmctl.js';
import type { Swarmd } from '../lab/swarmd.js';
import { waitFor } from '../lab/wait.js';
import { MANAGER_ADDR, runningTasks, WORKER_ADDR, type StoredState } from './stored-state.js';
import { storedObjects } from './stored-objects.js';

const PASSWORD = Buffer.from([0, 255, 10, 13, 0x73]);
const SITE = 'listen 80;\n';
/** Maximum size of a secret. */
const LARGEST = 'x'.repeat(511_999);
/** Large enough that the snapshot has several slices. */
const LONG = 'x'.repeat(70_000);

/** Nothing listens there. */
const ALERT_URL = 'http://user:password@127.0.0.1:1/hook';

const SLOW = { timeoutMs: 120_000 };

/** Certificates last 15 years, so that the state stays usable. A snapshot follows after every 40 log entries. */
const INIT = `--autolock --cert-expiry 131400h --snapshot-interval 40 --max-snapshots 1 --task-history-limit 3
  --dispatcher-heartbeat 7s --default-addr-pool 10.77.0.0/16 --default-addr-pool-mask-length 26`;

const OBJECTS: readonly (readonly [string, (string | Buffer)?])[] = [
  [
    'network create --driver overlay --attachable --subnet 10.91.0.0/24 --gateway 10.91.0.9 --label net=back --opt mtu=1400 back',
  ],
  ['network create --driver overlay --internal inner'],
  ['secret create --label kind=password password -', PASSWORD],
  ['config create --label kind=site site -', SITE],
  ['config create --template-driver golang template -', 'name={{.Service.Name}}'],
  ['config create --label com.swarmkit.versions=3 versioned -', SITE],
  ['config create long -', LONG],
];

const VOLUME = {
  Name: 'data',
  Driver: 'none-such',
  Labels: { of: 'all' },
  ClusterVolumeSpec: {
    AccessMode: { Scope: 'multi', Sharing: 'all', MountVolume: {} },
    CapacityRange: { RequiredBytes: 2 ** 30 },
    Availability: 'active',
  },
};

const SLEEP = 'busybox:1 sleep 100000';
const SERVICES: readonly string[] = [
  `--name web --replicas 4 --env VERSION=1 --label tier=front --label long=${'ä'.repeat(200)} --container-label in=side
    --secret source=password,target=pw,mode=0400 --config source=site,target=/etc/site.conf
    --constraint node.labels.zone!=nowhere --placement-pref spread=node.labels.zone --replicas-max-per-node 3
    --update-parallelism 2 --update-delay 1s --update-order start-first --update-failure-action rollback
    --update-monitor 1s --update-max-failure-ratio 0.25 --rollback-parallelism 3
    --restart-condition on-failure --restart-max-attempts 5 --restart-delay 500ms --restart-window 60s
    --reserve-memory 4m --reserve-cpu 0.01 --stop-grace-period 3s --stop-signal SIGINT
    --hostname {{.Node.Hostname}}-{{.Task.Slot}} ${SLEEP}`,
  `--name everywhere --mode global --restart-delay 500ms --health-cmd true --health-interval 1s ${SLEEP}`,
  '--name once --mode replicated-job --replicas 3 --max-concurrent 2 busybox:1 true',
  '--name once-each --mode global-job busybox:1 true',
  `--name pinned --restart-delay 500ms --constraint node.role==worker --generic-resource gpu=1
    --mount type=bind,source=/tmp,target=/tmp ${SLEEP}`,
  `--name connected --replicas 0 --network name=back,alias=db --network inner
    --publish published=28471,target=80 --publish published=28472,target=53,protocol=udp
    --mount type=volume,source=v,target=/v,volume-label=x=y --mount type=tmpfs,target=/t,tmpfs-size=1m
    --dns 10.0.0.9 --host a.example:10.0.0.8 --cap-add NET_ADMIN --sysctl net.core.somaxconn=99
    --ulimit nofile=99:100 --user 7:8 --workdir /w --read-only --init --log-driver json-file --log-opt max-size=1m ${SLEEP}`,
  `--name shop_web --label com.docker.stack.namespace=shop --label com.swarmkit.stack.revisions=3
    --label com.swarmkit.stack.on-failure=rollback ${SLEEP}`,
  '--name shop_yearly --label com.docker.stack.namespace=shop --label com.swarmkit.cron=@yearly --replicas 0 busybox:1 true',
  `--name later --label com.swarmkit.after=impossible --replicas 0 ${SLEEP}`,
  `--name impossible --constraint node.labels.zone==nowhere ${SLEEP}`,
];

/**
 * Creates a test state: the disks of a killed manager and worker whose swarm has every kind of object, a backup with
 * its key file, and the expected contents.
 */
export async function makeState(lab: Lab, file: string): Promise<void> {
  const manager = lab.swarmd('manager', { args: ['--label', 'rack=7'] });
  const worker = lab.swarmd('worker', { args: ['--generic-node-resources', 'gpu=a,gpu=b'] });
  const docker = await formSwarm(lab, manager, worker);
  for (const [command, stdin] of OBJECTS)
    await docker.ok(words(command), stdin === undefined ? SLOW : { ...SLOW, stdin });
  await manager.engine.json('POST', '/volumes/create', { body: VOLUME });
  const extension = words('extension create gadget --description things --label a=b');
  const extensionId = (await swarmctl(manager, extension)).trim();
  await swarmctl(manager, words('resource create one --kind gadget -f -'), { stdin: '{"size":3}' });
  await runServices(docker);
  await addAlert(manager);
  await addRecords(lab, manager);
  // Otherwise, the restored swarm would start the run that it has missed.
  await swarmctl(manager, words('cluster hold'));

  const state = lab.makeDirectory('state');
  writeFileSync(`${state}/backup.key`, 'the key of the backup\n');
  const backup = ['cluster', 'backup', `${state}/backup`, '--key-file', `${state}/backup.key`];
  await swarmctl(manager, backup);
  const backedUp = Object.keys(await storedObjects(manager, extensionId));
  // Created after the last snapshot, so it is only in the log.
  await docker.ok(words('secret create largest -'), { ...SLOW, stdin: LARGEST });
  const objects = await storedObjects(manager, extensionId);
  const expected: StoredState = {
    unlockKey: await docker.ok(words('swarm unlock-key -q'), SLOW),
    extensionId,
    objects,
    // Old tasks may have been deleted in the meantime.
    backedUp: backedUp.filter((name) => name in objects),
    running: await runningTasks(manager),
    digest: createHash('sha256').update(PASSWORD).update(LARGEST).update(SITE).digest('hex'),
  };
  writeFileSync(`${state}/expected.json`, JSON.stringify(expected));
  await Promise.all([manager.kill(), worker.kill()]);
  renameSync(manager.stateDir, `${state}/manager`);
  renameSync(worker.stateDir, `${state}/worker`);
  execFileSync('tar', ['-czf', file, '--warning=no-file-ignored', '-C', state, '.']);
}

async function formSwarm(lab: Lab, manager: Swarmd, worker: Swarmd): Promise<DockerCli> {
  const [cli] = installedClis();
  if (cli === undefined) throw new Error('needs a docker CLI');
  const docker = lab.cli(cli.path, manager);
  const at = (addr: string): readonly string[] => ['--advertise-addr', addr, '--listen-addr', addr];
  await Promise.all([manager.start(), worker.start()]);
  await docker.ok(['swarm', 'init', ...at(MANAGER_ADDR), ...words(INIT)], SLOW);
  const token = await docker.ok(words('swarm join-token -q worker'), SLOW);
  await lab.cli(cli.path, worker).ok(['swarm', 'join', ...at(WORKER_ADDR), '--token', token, MANAGER_ADDR], SLOW);
  await nodeIs(docker, 'worker', 'Ready', SLOW);
  await docker.ok(words('node update --label-add zone=east --label-add disk=ssd worker'), SLOW);
  await docker.ok(words('node update --label-add zone=west manager'), SLOW);
  return docker;
}

/** A target with a message that it has yet to get. */
async function addAlert(manager: Swarmd): Promise<void> {
  await swarmctl(manager, words('alert add ops --format slack --min critical --url-file -'), { stdin: ALERT_URL });
  const list = ['--socket', manager.controlSocket, ...words('alert ls --json')];
  await waitFor(
    'a failed delivery',
    async () => /service:impossible.*ECONNREFUSED/s.test((await swarmctlInside(list)).stdout),
    SLOW,
  );
}

async function addRecords(lab: Lab, manager: Swarmd): Promise<void> {
  const grant = '--role deploy --stack shop --ports 8000-8099 --network back';
  await swarmctl(manager, words(`user add ci ${grant} --out ${lab.makeDirectory('ci')}`));
  await swarmctl(manager, words('registry login 127.0.0.1:1/shop --username ci --password-stdin'), { stdin: 'word' });
  await swarmctl(manager, words('data assign shop_Data --node worker --yes'));
  await swarmctl(manager, words('cluster update --keep-images 30d'));
}

async function runServices(docker: DockerCli): Promise<void> {
  for (const flags of SERVICES)
    await docker.ok(['service', 'create', '--detach', '--no-resolve-image', ...words(flags)], SLOW);
  await converged(docker, 'web', 4, SLOW);
  // Creates a previous spec for rollbacks, and tasks that have ended.
  await docker.ok(words('service update --detach --env-add VERSION=2 web'), SLOW);
  await waitFor(
    'the update of web',
    async () => {
      const state = await docker.ok(words('service inspect --format {{.UpdateStatus.State}} web'), SLOW);
      return state === 'completed';
    },
    SLOW,
  );
  await converged(docker, 'web', 4, SLOW);
  await converged(docker, 'everywhere', 2, SLOW);
  await converged(docker, 'pinned', 1, SLOW);
  await waitFor(
    'the jobs',
    async () => {
      const jobs = await docker.lines(words('service ls --filter mode=replicated-job --filter mode=global-job'));
      return jobs.filter((line) => line.includes('completed')).length === 2;
    },
    SLOW,
  );
  await docker.ok(words('swarm update --task-history-limit 4'), SLOW);
}
