import { expect, it } from 'vitest';

import { containerOfSpec, create, Mount_Type, TaskSchema } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { IMAGE_VOLUME_LABEL } from '../../../features/data/model/index.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import { withoutDroppedVolumes } from './dropped-volumes.js';

const PATH = '/var/lib/postgresql/data';
const DATABASE = [['PG_VERSION', 'global', 'base']];

/** The volumes that a task gets, one of which was made for another image. */
async function mounted({ names = [['index.html']], declared = {}, more = {} }) {
  const volumeOptions = { labels: { [IMAGE_VOLUME_LABEL]: 'db:17' } };
  const mounts = [{ type: Mount_Type.VOLUME, source: 'old', target: PATH, volumeOptions }];
  const spec = { runtime: { case: 'container' as const, value: { image: 'db:18', mounts } } };
  const engine = { call: async <T>() => ({ Config: { Volumes: declared } }) as T };
  const deps = { engine, files: { namesIn: async () => names } };
  const task = await withoutDroppedVolumes(create(TaskSchema, { spec, ...more }), deps, NEVER);
  return containerOfSpec(task.spec)?.mounts.map(({ source }) => source);
}

it('leaves the volume out unless the image declares its path', async () => {
  expect([await mounted({}), await mounted({ names: DATABASE, declared: { [PATH]: {} } })]).toEqual([[], ['old']]);
});

it('gives it to a job, such as its backup', async () => {
  expect(await mounted({ more: { jobIteration: { index: 1n } } })).toEqual(['old']);
});

it.each([
  ['its files', DATABASE],
  ['its path, if the files cannot be read', []],
])('refuses to start without a database that it knows by %s', async (_how, names) => {
  await expect(mounted({ names })).rejects.toThrow('without the PostgreSQL database in volume old: mount');
  expect(await mounted({ names, more: { serviceAnnotations: { labels: { [DATA_KEEP_LABEL]: 'false' } } } })).toEqual(
    [],
  );
});
