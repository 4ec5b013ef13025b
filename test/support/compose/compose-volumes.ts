import { writeFile } from 'node:fs/promises';

import { expect } from 'vitest';

import { words, type CommandResult } from '../engines/docker-cli.js';
import type { OurMachine } from '../installation/machines.js';
import { converged, runningTasks } from '../lab/swarm.js';
import { swarmctl } from '../lab/swarmctl.js';

const IDLE = { image: 'busybox', command: ['sleep', '9999'], stop_signal: 'SIGKILL', network_mode: 'host' };

/** `m1` and `m2` have busybox, and no other node has joined. `run` calls swarmctl on `m1`, and `folder` is empty. */
export interface TwoManagers {
  readonly hosts: readonly [OurMachine, OurMachine, ...OurMachine[]];
  readonly folder: string;
  readonly run: (args: string) => Promise<CommandResult>;
}

/** A project whose files are in an image's volume, a named volume and a tmpfs loses none through its changes. */
export async function changeProjectWithVolumes({ hosts: [m1, m2], folder, run }: TwoManagers): Promise<void> {
  for (const [{ engine }, image] of [
    [m1, 'cache'],
    [m2, 'far'],
  ] as const) {
    await engine.ok(['commit', '--change', 'VOLUME /data', await engine.ok(words('create busybox true')), image]);
  }
  const deploy = async (changes: Record<string, object>, flag = '--yes', wanted = 0): Promise<string> => {
    const services = {
      cache: { ...IDLE, image: 'cache', pull_policy: 'never', ...changes['cache'] },
      far: { ...IDLE, image: 'far', deploy: { placement: { constraints: ['node.hostname==m2'] } } },
      db: { ...IDLE, network_mode: undefined, volumes: ['pg:/data', 'sockets:/sockets'], ...changes['db'] },
      web: { ...IDLE, volumes: ['sockets:/sockets'] },
    };
    const volumes = { pg: {}, sockets: { driver_opts: { type: 'tmpfs', device: 'tmpfs' } } };
    await writeFile(`${folder}/compose.yaml`, JSON.stringify({ services, volumes }));
    const { code, stdout, stderr } = await run(`stack deploy notes --file ${folder}/compose.yaml ${flag}`);
    expect(code, stdout + stderr).toBe(wanted);
    return stdout + stderr;
  };
  const inTask = (name: string, script: string): Promise<string> =>
    swarmctl(m1.swarmd, [...words(`task exec notes_${name}.1 sh -c`), script]);

  await swarmctl(m1.swarmd, words('data assign notes_pg --node m1 --yes'));
  await deploy({});
  expect(await swarmctl(m1.swarmd, words('data ls'))).toMatch(/[\da-f]{64} .*notes_cache/);
  for (const name of ['cache', 'far', 'db']) await inTask(name, 'echo kept >/data/file');
  await swarmctl(m1.swarmd, words('data move notes_pg --to m2'));
  expect(await converged(m1.docker, 'notes_web', 1)).toMatchObject([{ Node: 'm2' }]);

  const printed = await deploy({ cache: { mem_limit: '64m' }, db: { ports: ['127.0.0.1:5432:5432'] } });
  expect(printed).toContain('services.db: runs only on m2, because it uses 127.0.0.1');
  expect(printed).not.toContain('gets an empty');
  for (const name of ['cache', 'far', 'db']) expect(await inTask(name, 'cat /data/file')).toBe('kept\n');
  await inTask('db', 'echo shared >/sockets/file');
  expect(await inTask('web', 'cat /sockets/file')).toBe('shared\n');

  const before = await runningTasks(m1.docker, 'notes_db');
  for (const flag of ['--plan', '--yes']) {
    const refused = await deploy({ db: { mem_reservation: '9000g' } }, flag, 1);
    expect(refused).toContain('no node can take the replacements of the running tasks of notes_db');
  }
  expect(await runningTasks(m1.docker, 'notes_db')).toMatchObject(before.map(({ ID }) => ({ ID })));
  await m1.docker.ok(words('stack rm notes'));
}
