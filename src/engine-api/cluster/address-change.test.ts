import { expect, test } from 'vitest';

import { NEVER } from '../../base/index.js';
import { RemotesFile } from '../../node/index.js';
import { AddressChangeFile } from './address-change.js';
import { LocalNodeWorld, ONE_INTERFACE, STATE_DIR } from './local-node.test-helper.js';

const NOTHING = { advertiseHost: '', dataPathHost: '', managerAddr: '' };

const withAddresses = (...addresses: string[]) =>
  ONE_INTERFACE.map((one) => (one.loopback ? one : { ...one, addresses }));

test('the next start applies all changes that were made while the daemon was stopped', async () => {
  const world = new LocalNodeWorld();
  await world.init({ listenAddr: 'eth0:3000', dataPathAddr: '10.9.0.1' });
  await world.write('certificates/swarm-node.crt', 'x');
  const file = new AddressChangeFile(STATE_DIR, world);
  await file.add({ ...NOTHING, advertiseHost: '192.0.2.20' });
  await file.add({ ...NOTHING, managerAddr: '192.0.2.30:2377' });
  const next = new LocalNodeWorld({ disk: world.disk });
  next.interfaces = withAddresses('192.0.2.20');
  await next.node.resume(NEVER);
  expect(next.last.options).toMatchObject({
    listenRemoteApi: '192.0.2.20:3000',
    advertiseRemoteApi: '192.0.2.20:3000',
  });
  expect(await next.saved()).toMatchObject({ AdvertiseAddr: '192.0.2.20:3000', DataPathAddr: '10.9.0.1' });
  expect(await new RemotesFile(STATE_DIR, next).load()).toMatchObject([{ addr: '192.0.2.30:2377' }]);
  expect(await file.exists()).toBe(false);
});

test('the address of a manager replaces a damaged list of managers', async () => {
  const world = new LocalNodeWorld();
  await world.init();
  await world.write('state.json', '');
  const remotes = new RemotesFile(STATE_DIR, world);
  await remotes.add('192.0.2.30:2377');
  expect(await remotes.load()).toMatchObject([{ addr: '192.0.2.30:2377' }]);
});

test.each([
  ['that is still there is not lost', '192.0.2.10', ['192.0.2.20', '192.0.2.10'], undefined],
  ['behind NAT is not lost', '198.51.100.1', ['192.0.2.20'], undefined],
  ['that was replaced has a successor', '192.0.2.10', ['192.0.2.20', '2001:db8::1'], '192.0.2.20'],
  ['that was replaced by several has no successor', '192.0.2.10', ['192.0.2.20', '192.0.2.21'], ''],
])('an advertised address %s', async (_, advertiseAddr, addresses, newHost) => {
  const world = new LocalNodeWorld();
  await world.init({ advertiseAddr });
  expect(world.node.lostAddress(withAddresses(...addresses))?.newHost).toBe(newHost);
});
