import { expect, it } from 'vitest';

import { Code, NEVER, SwarmError } from '../../../base/index.js';
import type { EngineRequest } from '../../../platform/docker-client/index.js';
import { SimClock } from '../../../sim/clock.js';
import { keepTags } from './kept-tags.js';

it('gives every name of a build back to its image, and removes those that the build has added', async () => {
  const before = { 'shop-web:latest': 'web', 'shop-web:stable': 'stable' };
  const images = new Map(Object.entries(before));
  const json = async ({ path }: EngineRequest) => {
    const Id = images.get(decodeURIComponent(path).split('/')[2] ?? '');
    if (Id === undefined) throw new SwarmError(Code.NOT_FOUND, 'no such image');
    return { Id };
  };
  const run = async ([command, first = '', second = '']: readonly string[]) => {
    if (command === 'tag') images.set(second, images.get(first) ?? '');
    else images.delete(second);
    return { code: 0 };
  };
  const deps = { connection: { clock: new SimClock(), signal: NEVER }, engine: { json }, docker: { run } };
  const project = { name: 'shop', services: { web: { build: { tags: ['shop-web:stable'] } }, job: { build: {} } } };
  const kept = await keepTags(deps as unknown as Parameters<typeof keepTags>[0], project, 'run');
  for (const name of [...Object.keys(before), 'shop-job:latest']) images.set(name, 'broken');
  await kept[Symbol.asyncDispose]();
  expect(Object.fromEntries(images)).toEqual(before);
});
