import { describe, expect, it } from 'vitest';

import { runningInterfaces } from '../platform/index.js';
import { addressesOf } from './addresses.js';

/** No machine has it. Source: RFC 5737. */
const FOREIGN = '203.0.113.9';

const usualPort = async (): Promise<number> => 20_001;

describe('the addresses of an embedded node', () => {
  it.each<readonly [Parameters<typeof addressesOf>[0], listen: string, advertise: string]>([
    [{}, '127.0.0.1:20001', '127.0.0.1:20001'],
    [{ join: { address: '127.0.0.1:1', token: '' } }, '127.0.0.1:20001', '127.0.0.1:20001'],
    [{ join: { address: `${FOREIGN}:1`, token: '' } }, '0.0.0.0:20001', ''],
    [{ advertise: FOREIGN }, '0.0.0.0:20001', `${FOREIGN}:20001`],
    [{ advertise: `${FOREIGN}:2377` }, '0.0.0.0:2377', `${FOREIGN}:2377`],
    [{ advertise: `${FOREIGN}:2377`, listen: '0.0.0.0:4000' }, '0.0.0.0:4000', `${FOREIGN}:2377`],
  ])('with %j are %s and %j', async (options, listenAddr, advertiseAddr) => {
    expect(await addressesOf(options, usualPort)).toMatchObject({ listenAddr, advertiseAddr });
  });

  it('are only the advertised one, if the machine has that', async () => {
    const own = runningInterfaces().flatMap(({ addresses }) => addresses.filter((address) => address.includes('.')));
    const listened = await Promise.all(own.map((advertise) => addressesOf({ advertise }, usualPort)));
    expect(listened.map(({ listenAddr }) => listenAddr)).toEqual(own.map((address) => `${address}:20001`));
  });

  it('keep a name, except for the networks between containers', async () => {
    const options = { advertise: 'localhost:2377' };
    expect(await addressesOf(options, usualPort)).toMatchObject({ advertiseName: 'localhost:2377' });
    expect(await addressesOf({ ...options, executor: 'docker' }, usualPort)).toMatchObject({
      advertiseAddr: '127.0.0.1:2377',
      advertiseName: undefined,
    });
  });
});
