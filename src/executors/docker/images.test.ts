import { expect, it } from 'vitest';

import { NEVER } from '../../base/index.js';
import type { Engine } from './engine.js';
import { EngineImages } from './images.js';

const OFFERED = { name: 'web:2', imageId: 'new', fingerprint: 'f', layers: [], classicArchitecture: 'amd64' };

function presentOn(info: object): Promise<number | 'all'> {
  const call = async ({ path }: { readonly path: string }) => (path === '/images/json' ? [] : { Id: 'old' });
  return new EngineImages({ call, info: async () => info } as unknown as Engine).present(OFFERED, NEVER);
}

it('refuses an image with several platforms if its store would take the wrong one', async () => {
  const DriverStatus = [['driver-type', 'io.containerd.snapshotter.v1']];
  await expect(presentOn({ Architecture: 'aarch64' })).rejects.toThrow('would take only the part for amd64');
  expect(await presentOn({ Architecture: 'aarch64', DriverStatus })).toBe(0);
  expect(await presentOn({ Architecture: 'x86_64' })).toBe(0);
});
