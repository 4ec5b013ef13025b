import { expect, it } from 'vitest';

import { imageFingerprint, type ImageInspect } from './image-fingerprint.js';

const Config = { Cmd: ['a', 'b'], Healthcheck: { Test: ['NONE'], Retries: 1 } };
const IMAGE: ImageInspect = { Id: 'sha256:1', Architecture: 'amd64', Config, RootFS: { Layers: ['x', 'y'] } };

it('is the same however an engine shows the image', () => {
  const shown = { Healthcheck: { Retries: 1, Test: ['NONE'] }, Cmd: ['a', 'b'], Hostname: 'h', Env: null, Labels: {} };
  const other = { ...IMAGE, Id: 'sha256:2', Author: '', Created: '0001-01-01T00:00:00Z', Config: shown };
  expect(imageFingerprint(other)).toBe(imageFingerprint(IMAGE));
});

it.each<Partial<ImageInspect>>([
  { RootFS: { Layers: ['y', 'x'] } },
  { Architecture: 'arm64' },
  { Created: '2026-01-01T00:00:00Z' },
  { Config: { ...Config, Cmd: ['b', 'a'] } },
  { Config: { ...Config, Volumes: { '/data': {} } } },
  { Config: { ...Config, Labels: { Image: '' } } },
  { Config: { ...Config, FieldOfLaterEngines: 1 } },
])('changes with %j', (change) => {
  expect(imageFingerprint({ ...IMAGE, ...change })).not.toBe(imageFingerprint(IMAGE));
});

it('covers every platform that the engine has, and no attestation', () => {
  const part = (ID: string, Available = true) => ({ ID, Available, ImageData: { Platform: {} } });
  const of = (...Manifests: NonNullable<ImageInspect['Manifests']>) => imageFingerprint({ ...IMAGE, Manifests });
  expect(of(part('amd'), part('arm', false), { ID: 'attestation', Available: true })).toBe(imageFingerprint(IMAGE));
  expect(of(part('amd'), part('arm'))).toBe(of(part('arm'), part('amd')));
  expect(of(part('amd'), part('arm'))).not.toBe(of(part('amd'), part('arm2')));
});
