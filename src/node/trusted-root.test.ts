import { expect, it } from 'vitest';

import { SILENT_LOGGER } from '../base/index.js';
import { createRootCa, issueLocally, SecurityConfig } from '../ca/index.js';
import { testWorld } from '../ca/world.test-helper.js';
import { TrustedRoot } from './trusted-root.js';

const PEER = { nodeId: 'n', role: 'swarm-worker', clusterId: 'c' } as const;

it('a root that could not be written is written when managers send it again', async () => {
  const { clock, deps, disk, keyFiles } = testWorld();
  const nowMs = clock.nowMs();
  const { root } = await createRootCa(deps, nowMs);
  const { root: other } = await createRootCa(deps, nowMs);
  const files = keyFiles();
  const security = new SecurityConfig(root, await issueLocally(root, PEER, { ...deps, nowMs }));
  const trusted = new TrustedRoot({ ...deps, clock, log: SILENT_LOGGER, keyFiles: files });
  const both = new TextEncoder().encode(root.bundlePem + other.bundlePem);
  disk.failNext('write', 'ENOSPC');
  trusted.take(both, security);
  await trusted.idle();
  expect(await files.readRoot()).toBeUndefined();
  trusted.take(both, security);
  await trusted.idle();
  expect(await files.readRoot()).toEqual(both);
});

it('a root that another part adopted and could not write is written too', async () => {
  const { clock, deps, disk, keyFiles } = testWorld();
  const nowMs = clock.nowMs();
  const { root } = await createRootCa(deps, nowMs);
  const files = keyFiles();
  const security = new SecurityConfig(root, await issueLocally(root, PEER, { ...deps, nowMs }));
  disk.failNext('write', 'ENOSPC');
  await expect(files.writeRoot(root.bundle)).rejects.toThrow('ENOSPC');
  const trusted = new TrustedRoot({ ...deps, clock, log: SILENT_LOGGER, keyFiles: files });
  trusted.take(root.bundle, security);
  await trusted.idle();
  expect(await files.readRoot()).toEqual(root.bundle);
});
