import type { MessageInitShape } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import {
  containerOfSpec,
  create,
  Mount_Type,
  MountSchema,
  ServiceSchema,
  type ContainerSpecSchema,
} from '../../../api/index.js';
import { scratchProgram } from './database-server.js';

const DATA = { type: Mount_Type.VOLUME, source: 'shop_data', target: '/data' };

/** The container that tries a program on the restored copy of `shop_data`. */
function trialOf(value: MessageInitShape<typeof ContainerSpecSchema>) {
  const spec = { annotations: { name: 'shop_app' }, task: { runtime: { case: 'container', value } } } as const;
  const server = { service: create(ServiceSchema, { spec }), volume: 'shop_data', program: undefined, directory: '' };
  return containerOfSpec(scratchProgram(server, create(MountSchema, { ...DATA, source: 'restored' })));
}

describe('the trial start of an unknown program', () => {
  it.each([
    ['a directory of the node', '/srv/shared', '/shared', false],
    ["the node's root among its settings", '/', '/etc/host', false],
    ["the engine's socket among its settings", '/var/run/docker.sock', '/etc/engine', false],
    ['a device among its settings', '/dev/sda', '/etc/disk', false],
    ['a file of settings', '/srv/app.conf', '/etc/app.conf', true],
  ])('is judged for %s', (_what, source, target, isMounted) => {
    const bind = { type: Mount_Type.BIND, source, target, readonly: true };
    const mounts = trialOf({ mounts: [DATA, bind] })?.mounts ?? [];
    expect(mounts.some((mount) => mount.source === source)).toBe(isMounted);
  });

  it('can write to no volume or path that the service uses', () => {
    const mounts = [
      DATA,
      { type: Mount_Type.VOLUME, source: 'shop_uploads', target: '/uploads' },
      { type: Mount_Type.BIND, source: '/srv/app.conf', target: '/etc/app.conf' },
    ];
    const written = trialOf({ mounts })?.mounts.filter(({ source, readonly }) => source !== '' && !readonly);
    expect(written).toMatchObject([{ source: 'restored', target: '/data' }]);
  });

  it('has no capability with which it could change its node', () => {
    const capabilityAdd = ['CAP_SYS_ADMIN', 'all', 'CAP_IPC_LOCK'];
    expect(trialOf({ mounts: [DATA], capabilityAdd })?.capabilityAdd).toEqual(['CAP_IPC_LOCK']);
  });
});
