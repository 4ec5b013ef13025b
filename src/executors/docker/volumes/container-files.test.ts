import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { create, Mount_Type, NAMESPACE_LABEL, TaskSchema, type Task } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import type { EngineRequest } from '../../../platform/docker-client/index.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import { removeTaskContainer } from './container-files.js';
import type { Engine } from '../engine/engine.js';

const DATA = 'a'.repeat(64);
const CACHE = 'b'.repeat(64);

interface Setting {
  readonly stamped?: readonly string[];
  readonly reachesFiles?: boolean;
  readonly labels?: Record<string, string>;
  readonly task?: Task;
  /** The mounts that the container was created with. */
  readonly asked?: readonly object[];
}

/** Removes a container with two volumes of its image. Returns those that are left. */
async function remove(setting: Setting) {
  const { stamped = [], reachesFiles = true, labels = { [NAMESPACE_LABEL]: 'shop' }, task, asked = [] } = setting;
  const root = mkdtempSync(`${tmpdir()}/container-files-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const name of stamped) {
    mkdirSync(`${root}/${name}`);
    writeFileSync(`${root}/${name}/swarmkit-stamp.json`, '{"id":"recorded","movedTo":""}');
  }
  const volumes = new Set([DATA, CACHE]);
  const Mounts = [
    { Name: DATA, Destination: '/data' },
    { Name: CACHE, Destination: '/cache' },
  ];
  const engine = {
    find: async (path: string) =>
      path.startsWith('/volumes/')
        ? { Driver: 'local', Mountpoint: `${root}/${path.slice('/volumes/'.length)}/_data` }
        : { Config: { Labels: labels }, Mounts, HostConfig: { Mounts: asked } },
    localPath: async (path: string) => (reachesFiles ? path : undefined),
    callIfPresent: async ({ path, query }: EngineRequest) => {
      if (query?.['v'] === true) volumes.clear();
      volumes.delete(path.slice('/volumes/'.length));
    },
  };
  await removeTaskContainer(engine as unknown as Engine, { name: 'web', ...(task && { task }) }, NEVER);
  return [...volumes];
}

const volumeOptions = { labels: { [NAMESPACE_LABEL]: 'shop', [DATA_KEEP_LABEL]: 'true' } };
const mounts = [{ type: Mount_Type.VOLUME, source: DATA, target: '/data', volumeOptions }];
const KEEPING = create(TaskSchema, { files: {}, spec: { runtime: { case: 'container', value: { mounts } } } });
const ANSWERED = create(TaskSchema, { files: {} });

it.each<[string, Setting, string[]]>([
  ['none is recorded', {}, []],
  ['one has a stamp', { stamped: [DATA] }, [DATA]],
  [
    'one has a stamp, and the other was mounted by its name',
    { stamped: [DATA], asked: [{ Source: CACHE, Target: '/cache' }] },
    [DATA, CACHE],
  ],
  ['the task keeps one that has no stamp yet', { task: KEEPING }, [DATA]],
  ['stamps cannot be read, and the leader has not answered', { reachesFiles: false }, [DATA, CACHE]],
  ['stamps cannot be read, and the leader keeps none', { reachesFiles: false, task: ANSWERED }, []],
  ['stamps cannot be read, and it is in no stack', { reachesFiles: false, labels: {} }, []],
])(
  "removes a container with only those of its image's volumes that no service keeps, if %s",
  async (_, given, left) => {
    expect(await remove(given)).toEqual(left);
  },
);
