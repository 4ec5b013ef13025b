import { openSync, statSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { expect, it } from 'vitest';

import { EngineClient } from '../../support/engines/engine-client.js';
import { useLab } from '../../support/lab/lab.js';
import { Program } from '../../support/lab/program.js';
import { requires } from '../../support/runner/requirements.js';
import { SWARMD } from '../../support/lab/swarmd.js';

const OWNER = fileURLToPath(new URL('../../support/installation/socket-owner.py', import.meta.url));

/** Linux flag: opens a path without reading it, like a mount. */
const O_PATH = 0o10000000;

requires({})('a socket that belongs to another process', () => {
  const lab = useLab();

  it('stays the same file while swarmd restarts, and requests are still answered', async () => {
    const directory = lab.makeDirectory();
    const socket = `${directory}/docker.sock`;
    const flags = ['--state-dir', `${directory}/state`, '--listen-control-api', `${directory}/control.sock`];
    const args = [OWNER, socket, SWARMD, ...flags, '--engine-api', 'fd://'];
    const owner = lab.keep(new Program({ name: 'owner', command: 'python3', args }));
    owner.start();
    const [, pid] = await owner.waitForOutput(/^started (\d+)$/m);

    // A container that mounts the socket keeps this file, even if the path later has another one.
    const mounted = new EngineClient(`/proc/self/fd/${openSync(socket, O_PATH)}`);
    const [, address = ''] = await lab.initFlags();
    await mounted.json('POST', '/swarm/init', { body: { ListenAddr: address, AdvertiseAddr: address, Spec: {} } });
    const { ID } = await mounted.json<{ ID: string }>('GET', '/swarm');

    const { ino } = statSync(socket);
    process.kill(Number(pid), 'SIGKILL');
    expect(await mounted.json('GET', '/swarm')).toMatchObject({ ID });
    expect(owner.output.match(/^started/gm)).toHaveLength(2);
    expect(statSync(socket).ino).toBe(ino);
  });
});
