import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';

import { expect, it } from 'vitest';

import { AddressPlugin } from './address-plugin.js';

it('the IPAM plugin assigns the address that an engine requests, and never chooses one', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'plugin-'));
  const plugin = new AddressPlugin('/var/lib/swarmkit-ts', directory);
  const ask = (path: string, body?: object): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const socketPath = join(directory, `${plugin.name}.sock`);
      const call = request({ socketPath, path, method: 'POST', agent: false }, (answer) => resolve(json(answer)));
      call.on('error', reject).end(body === undefined ? '' : JSON.stringify(body));
    });
  try {
    await plugin.open();
    await plugin.open();
    expect(await ask('/Plugin.Activate')).toEqual({ Implements: ['IpamDriver'] });
    const pool = { PoolID: '10.0.1.0/24', Pool: '10.0.1.0/24', Data: {} };
    expect(await ask('/IpamDriver.RequestPool', { Pool: '10.0.1.0/24' })).toEqual(pool);
    const address = { PoolID: pool.PoolID, Address: '10.0.1.5' };
    expect(await ask('/IpamDriver.RequestAddress', address)).toEqual({ Address: '10.0.1.5/24', Data: {} });
    expect(await ask('/IpamDriver.RequestAddress', { ...address, Address: '' })).toHaveProperty('Err');
    expect(await ask('/VolumeDriver.List')).toHaveProperty('Err');
    await plugin.close();
    expect(await readdir(directory)).toEqual([]);
  } finally {
    await plugin.close();
    await rm(directory, { recursive: true });
  }
});
