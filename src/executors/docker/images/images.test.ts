import { buffer } from 'node:stream/consumers';

import { expect, it } from 'vitest';

import { Code, NEVER, SwarmError } from '../../../base/index.js';
import type { Engine } from '../engine/engine.js';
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

const BROKEN = { Id: 'new', Manifests: [{ ID: 'm', Available: false, ImageData: { Platform: {} } }] };

/** A containerd store that lists an image without all its layers. */
function brokenStore({ runs = false, lines = ['Loaded image: web:2'] } = {}): EngineImages {
  const call = async ({ path }: { readonly path: string }) => {
    if (path === '/containers/create' && !runs) throw new SwarmError(Code.NOT_FOUND, 'content digest not found');
    return BROKEN;
  };
  const info = async () => ({ DriverStatus: [['driver-type', 'io.containerd.snapshotter.v1']] });
  return new EngineImages({ call, callIfPresent: call, info, progress: async () => lines } as unknown as Engine);
}

async function* noBytes(): AsyncIterable<Uint8Array> {}

it('does not have an image that lacks layers, and reports its load as failed', async () => {
  const store = brokenStore();
  expect([await store.has('web:2', NEVER), await store.present(OFFERED, NEVER)]).toEqual([false, 0]);
  await expect(store.load(noBytes(), NEVER)).rejects.toThrow('lacks layers of image web:2');
  const lines = ['Loaded image: web:2', 'Error unpacking image web:2: no space left on device'];
  await expect(brokenStore({ runs: true, lines }).load(noBytes(), NEVER)).rejects.toThrow('no space left');
});

it('has such an image if it runs anyway, but does not send it', async () => {
  const store = brokenStore({ runs: true });
  expect([await store.present(OFFERED, NEVER), await store.canSave('web:2', NEVER)]).toEqual(['all', false]);
  await expect(buffer(store.save('web:2', NEVER))).rejects.toThrow('lacks layers of image web:2');
});
