import { expect, it, onTestFinished, vi } from 'vitest';

import {
  Cleanup,
  Control,
  create,
  Data,
  DataRecordSchema,
  DeploymentSchema,
  ExtensionSchema,
  NAMESPACE_LABEL,
  NodeSchema,
  NodeStatus_State,
  PreviewSchema,
  ResourceSchema,
  SecretSchema,
  StoredLogs,
  TaskSchema,
  TaskState,
  VariableSourcesSchema,
} from '../../../api/index.js';
import { NEVER, refusal, SILENT_LOGGER } from '../../../base/index.js';
import { bindService, LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import { SeededRandom } from '../../../sim/random.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { PREVIEW_LABEL } from '../../../specs/labels.js';
import { MemoryStore } from '../../../store/index.js';
import { RemoteVolume } from '../../data/manager/remote-volume.js';
import { putDataRecord } from '../../data/model/index.js';
import { FOLDER_KIND } from '../../folders/model/records.js';
import { deploymentsOf, putDeployment } from '../../stacks/model/index.js';
import { variableSources } from '../../variables/model/records.js';
import { previewNamed, previews } from '../model/records.js';
import { removePreview, type RemovalDeps } from './removal.js';

const MARKS = { [PREVIEW_LABEL]: '', [NAMESPACE_LABEL]: 'pr' };
const OLD_COPY = 'pr_db.swarmkit-old-20260101-000000';

/** The preview `pr`, which is marked for removal, beside the stack `prod` on one node. */
async function begin(labelsByVolume: Readonly<Record<string, object>> = {}) {
  const clock = new SimClock();
  const random = new SeededRandom(1);
  const store = new MemoryStore({}, { clock });
  const mark = (isRemoving: boolean) =>
    store.update((tx) => previews.put(tx, random, create(PreviewSchema, { stack: 'pr', isRemoving })));
  await mark(true);
  await store.update((tx) => {
    const description = { engine: { labels: abilityLabels([PROTOCOL_LEVEL]) } };
    tx.create('node', create(NodeSchema, { id: 'node', description, status: { state: NodeStatus_State.READY } }));
    for (const stack of ['pr', 'prod']) putDeployment(tx, random, create(DeploymentSchema, { stack, number: 1 }));
  });
  const volumes = Object.entries(labelsByVolume).map(([name, labels]) => ({ name, labels }));
  const ask = vi.spyOn(RemoteVolume.prototype, 'ask').mockResolvedValue({ volumes } as never);
  onTestFinished(() => ask.mockRestore());
  const deleted: string[] = [];
  const note = async (what: string) => {
    deleted.push(what);
    return {};
  };
  const removeSecret = vi.fn<() => Promise<object>>(async () => ({}));
  const services = [
    bindService(Control, { removeSecret }),
    bindService(Data, { removeStackData: ({ volume }) => note(volume) }),
    bindService(StoredLogs, { removeLogs: ({ stack }) => note(`logs of ${stack}`) }),
    bindService(Cleanup, { pruneNode: ({ preview }) => note(`images of ${preview}`) }),
  ];
  const deps = { store, clock, random, log: SILENT_LOGGER, connect: () => new LocalChannel(services, () => undefined) };
  return {
    clock,
    store,
    random,
    ask,
    mark,
    deleted,
    removeSecret,
    remove: () => removePreview('pr', deps as unknown as RemovalDeps, NEVER),
    exists: () => store.view((tx) => previewNamed(tx, 'pr') !== undefined),
    addRecord: (more: object = {}) =>
      store.update((tx) =>
        putDataRecord(tx, random, create(DataRecordSchema, { volume: 'pr_db', nodeId: 'node', ...more })),
      ),
    addSecret: () => {
      const annotations = { name: 'pr_key', labels: { [NAMESPACE_LABEL]: 'pr' } };
      return store.update((tx) => tx.create('secret', create(SecretSchema, { id: 'key', spec: { annotations } })));
    },
  };
}

it.each<[string, Record<string, object>, object | undefined, boolean]>([
  ['its tasks have created', { pr_db: MARKS }, undefined, true],
  ['has an old copy and a record', { pr_db: MARKS, [OLD_COPY]: {} }, {}, true],
  ['has an old copy but no record', { pr_db: MARKS, [OLD_COPY]: {} }, undefined, false],
  ['a person has created', { pr_db: {} }, {}, false],
  ['an ordinary stack of its name has created', { pr_db: { [NAMESPACE_LABEL]: 'pr' } }, {}, false],
  ['another preview has created', { pr_db: { ...MARKS, [NAMESPACE_LABEL]: 'other' } }, {}, false],
  ['is kept for another stack', { pr_db: {} }, { keptFor: { stack: 'prod' } }, false],
  ['has its labels but the name of another stack', { prod_db: MARKS }, undefined, false],
])('judges a volume that %s', async (_, volumes, record, isDeleted) => {
  const { addRecord, remove, deleted } = await begin(volumes);
  if (record !== undefined) await addRecord(record);
  await remove();
  expect(deleted).toEqual([...(isDeleted ? ['pr_db'] : []), 'logs of pr', 'images of pr']);
});

it('keeps a volume whose node does not answer, and the preview with it', async () => {
  const { addRecord, ask, remove, deleted, exists } = await begin();
  await addRecord();
  ask.mockRejectedValue(refusal('no answer'));
  await expect(remove()).rejects.toThrow('no answer');
  expect(deleted).not.toContain('pr_db');
  expect(exists()).toBe(true);
});

it('keeps the history and the folder records of a stack whose name begins the same', async () => {
  const { store, remove, exists } = await begin();
  const folders = ['pr_site', 'prod_site'];
  await store.update((tx) =>
    tx.create('extension', create(ExtensionSchema, { id: 'folders', annotations: { name: FOLDER_KIND } })),
  );
  for (const id of folders) {
    const annotations = { name: `${FOLDER_KIND}/${id}` };
    await store.update((tx) => tx.create('resource', create(ResourceSchema, { id, annotations, kind: FOLDER_KIND })));
  }
  await remove();
  expect(exists()).toBe(false);
  expect(store.view((tx) => ['pr', 'prod'].filter((stack) => deploymentsOf(tx, stack).length > 0))).toEqual(['prod']);
  expect(store.view((tx) => folders.filter((id) => tx.get('resource', id)))).toEqual(['prod_site']);
});

it('removes nothing of a preview that has been deployed again', async () => {
  const { store, random, mark, addRecord, remove, deleted, exists } = await begin({ pr_db: MARKS });
  await addRecord();
  await store.update((tx) =>
    variableSources.put(tx, random, create(VariableSourcesSchema, { stack: 'pr', hasStored: true })),
  );
  await mark(false);
  await remove();
  expect(deleted).toEqual([]);
  expect(exists()).toBe(true);
  expect(store.view((tx) => deploymentsOf(tx, 'pr'))).toHaveLength(1);
  expect(store.view((tx) => variableSources.get(tx, 'pr')?.hasStored)).toBe(true);
});

it('stops if the preview is deployed again while the nodes list their volumes', async () => {
  const { ask, mark, remove, deleted, exists } = await begin();
  ask.mockImplementation(async () => {
    await mark(false);
    return { volumes: [{ name: 'pr_db', labels: MARKS }] } as never;
  });
  await remove();
  expect(deleted).toEqual([]);
  expect(exists()).toBe(true);
});

it.each(['it has new objects', 'the secret is in use'])('keeps the record if %s', async (problem) => {
  const { addSecret, removeSecret, remove, exists } = await begin();
  await addSecret();
  if (problem === 'the secret is in use') removeSecret.mockRejectedValue(refusal(problem));
  await expect(remove()).rejects.toThrow(problem);
  expect(exists()).toBe(true);
});

it('deletes nothing while one of its tasks runs', async () => {
  const { clock, store, remove, deleted } = await begin({ pr_db: MARKS });
  const task = { id: 'task', nodeId: 'node', serviceAnnotations: { name: 'pr_web', labels: MARKS } };
  await store.update((tx) => tx.create('task', create(TaskSchema, { ...task, status: { state: TaskState.RUNNING } })));
  await Promise.all([expect(remove()).rejects.toThrow('have not stopped yet'), clock.advance(120_000)]);
  expect(deleted).toEqual([]);
});
