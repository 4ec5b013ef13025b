import { describe, expect, it } from 'vitest';

import {
  ConfigSchema,
  create,
  Mount_Type,
  NAMESPACE_LABEL,
  ServiceSchema,
  TaskSchema,
  TaskState,
  type Service,
} from '../../../../api/index.js';
import { SimClock } from '../../../../sim/index.js';
import { lossIds } from '../../../../specs/losses.js';
import { MemoryStore } from '../../../../store/index.js';
import { changeTo, type ChangeKind } from './change.js';
import { lossesOfChange } from './checks.js';

interface Version {
  /** As in `SOURCE:TARGET`, with `:ro`, `:nfs` or a subpath as a third part. */
  readonly mounts: readonly string[];
  readonly image?: string;
  readonly env?: string[];
  readonly args?: string[];
  readonly configs?: { readonly configId: string }[];
  readonly labels?: Record<string, string>;
  /** Of its task. */
  readonly state?: TaskState;
}

const at = (...mounts: string[]): Version => ({ mounts });

function mountOf(text: string) {
  const [source = '', target = '', option = ''] = text.split(':');
  const type = source.startsWith('/') ? Mount_Type.BIND : Mount_Type.VOLUME;
  if (option === 'ro') return { type, source, target, readonly: true };
  const volumeOptions = option === 'nfs' ? { driverConfig: { options: { type: 'nfs' } } } : { subpath: option };
  return { type, source, target, volumeOptions };
}

function serviceOf({ mounts, labels, state: _state, ...container }: Version): Service {
  return create(ServiceSchema, {
    id: 'app',
    spec: {
      annotations: { name: 'app', labels: { ...labels, [NAMESPACE_LABEL]: 'shop' } },
      mode: { case: 'replicated', value: { replicas: 1n } },
      task: { runtime: { case: 'container', value: { image: 'app:1', ...container, mounts: mounts.map(mountOf) } } },
    },
  });
}

/** What the change to the last version must name. Each earlier version has had a task. */
async function lost(versions: readonly Version[], kind: ChangeKind = 'deployment'): Promise<string[]> {
  const clock = new SimClock();
  const store = new MemoryStore({}, { clock });
  const [old = at(), next = at()] = versions.slice(-2);
  await store.update((tx) => {
    const data = Buffer.from('path = "/srv/data"');
    tx.create('config', create(ConfigSchema, { id: 'ini', spec: { annotations: { name: 'ini' }, data } }));
    tx.create('service', serviceOf(old));
  });
  for (const [index, version] of versions.slice(0, -1).entries()) {
    const status = { state: version.state ?? (version === old ? TaskState.RUNNING : TaskState.SHUTDOWN) };
    const task = create(TaskSchema, { id: `t${index}`, serviceId: 'app', nodeId: 'n', slot: 1n, status });
    await store.update((tx) => tx.create('task', { ...task, spec: serviceOf(version).spec?.task }));
    await clock.advance(1_000);
  }
  const losses = store.view((tx) => lossesOfChange(changeTo(tx, kind, 'shop', [serviceOf(next)])));
  return lossIds(losses).map((id) => id.replace(/@.*/, ''));
}

describe('a change must name', () => {
  it.each<[string, string[], ...Version[]]>([
    ['a volume at a mistyped path', ['v'], at('v:/data'), at('v:/dat')],
    ['the same with a new image', ['v'], at('v:/data'), { ...at('v:/dat'), image: 'app:2' }],
    ['a directory of the node', ['/srv/v'], at('/srv/v:/data'), at('/srv/v:/dat')],
    ['shared storage', ['v'], at('v:/data:nfs'), at('v:/dat:nfs')],
    ['a mistyped subpath', ['v'], at('v:/data:files'), at('v:/data:file')],
    ['volumes that change places', ['a', 'b'], at('a:/a', 'b:/b'), at('a:/b', 'b:/a')],
    ['a volume that makes way for a new one', ['a'], at('a:/data'), at('a:/old', 'b:/data')],
    [
      'a path that differs from the new setting',
      ['v'],
      { ...at('v:/data'), env: ['DIR=/data'] },
      { ...at('v:/srv/dat'), env: ['DIR=/srv/data'] },
    ],
    [
      'the parent of the path in an unchanged setting',
      ['v'],
      { ...at('v:/app/data'), env: ['DIR=/app/data'] },
      { ...at('v:/app'), env: ['DIR=/app/data'] },
    ],
    [
      'a path that only an unrelated setting names',
      ['v'],
      { ...at('v:/data'), env: ['DIR=/data'] },
      { ...at('v:/srv'), env: ['DIR=/data', 'HOME=/srv'] },
    ],
    ['the return to a mistake', ['v'], at('v:/data'), at('v:/dat'), at('v:/data'), at('v:/dat')],
  ])('%s', async (_, names, ...versions) => {
    expect(await lost(versions)).toEqual(names);
  });
});

describe('a change need not name', () => {
  it.each<[string, ...Version[]]>([
    ['another spelling of the path', at('v:/data'), at('v:/data/')],
    ['a path that a new variable names', at('v:/data'), { ...at('v:/srv'), env: ['URL=sqlite:////srv/app.db'] }],
    ['a path that a new flag names', at('v:/data'), { ...at('v:/srv/data'), args: ['--dir=/srv/data'] }],
    ['a path that a new config names', at('v:/data'), { ...at('v:/srv/data'), configs: [{ configId: 'ini' }] }],
    ['a second path', at('v:/data'), at('v:/data', 'v:/srv')],
    ['the end of one of two paths', at('v:/data', 'v:/srv'), at('v:/srv')],
    ['a whole volume in place of its subpath', at('v:/app/files:files'), at('v:/app')],
    ['files that it only reads', at('v:/data:ro'), at('v:/dat:ro')],
    ['a socket', at('/run/docker.sock:/a.sock'), at('/run/docker.sock:/b.sock')],
    ['a cache', at('v:/data'), { ...at('v:/dat'), labels: { 'com.swarmkit.data.keep': 'false' } }],
    ['a volume on which no task has started', { ...at('v:/dat'), state: TaskState.REJECTED }, at('v:/data')],
    ['the return to the first path', at('v:/data'), at('v:/dat'), at('v:/data')],
    ['the usual path of a database', at('v:/var/lib/mysq'), at('v:/var/lib/mysql')],
  ])('%s', async (_, ...versions) => {
    expect(await lost(versions)).toEqual([]);
  });

  it('the rollback of a path together with its setting', async () => {
    const versions = [{ ...at('v:/srv'), env: ['DIR=/srv'] }, at('v:/data')];
    expect([await lost(versions, 'stack rollback'), await lost(versions)]).toEqual([[], ['v']]);
  });
});
