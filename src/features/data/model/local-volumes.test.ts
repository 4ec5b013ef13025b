import { expect, it } from 'vitest';

import { expandTaskSpec } from '../../../agent/template/index.js';
import { create, Mount_Type, TaskSchema, type Task } from '../../../api/index.js';
import { localVolumesOf, localVolumeSources, slotOfVolume, volumeStorage } from './local-volumes.js';

function taskWith(source: string, driverConfig = {}): Task {
  const mounts = [{ type: Mount_Type.VOLUME, source, volumeOptions: { driverConfig } }];
  const serviceAnnotations = { name: 'db', labels: { 'a.b': 'shop', tier: 'gold' } };
  return create(TaskSchema, {
    serviceId: 's1',
    slot: 12n,
    serviceAnnotations,
    spec: { runtime: { case: 'container', value: { mounts } } },
  });
}

it.each([
  'Pg',
  '{{.Service.Name}}-{{ .Task.Slot }}',
  'x{{- .Service.ID -}}',
  '{{index .Service.Labels "a.b"}}_{{.Service.Labels.tier}}',
])('gives %s the name that the agent does', (source) => {
  const task = taskWith(source, { name: 'local' });
  expect(localVolumesOf(task)).toEqual([localVolumeSources(expandTaskSpec(task, undefined).spec)[0]]);
});

it('leaves out volumes that are anonymous, remote, or named after task or node', () => {
  const remote = [{ name: 'rexray' }, { options: { type: 'nfs' } }].map((driver) => taskWith('pg', driver));
  const changing = ['', 'a{{.Task.ID}}', 'a{{.Node.Hostname}}'].map((source) => taskWith(source));
  expect([...remote, ...changing].flatMap(localVolumesOf)).toEqual([]);
});

it.each([
  [{}, 'plain'],
  [{ size: '10g' }, 'fixed'],
  [{ type: 'ext4', device: '/dev/sdb' }, 'fixed'],
  [{ type: 'none', o: 'bind', device: '/srv' }, 'bound'],
  [{ type: 'tmpfs', device: 'tmpfs', o: 'size=1m' }, 'memory'],
  [{ type: 'nfs4', device: ':/export' }, 'shared'],
  [{ type: 'cifs', device: '//nas/share' }, 'shared'],
  [{ type: 'unknown', o: 'rw,addr=192.0.2.1' }, 'shared'],
])('takes a local volume with the options %j for %s', (options, storage) => {
  expect([volumeStorage('local', options), volumeStorage('rexray', options)]).toEqual([storage, 'shared']);
});

it('finds the slot in a name', () => {
  const slots = ['v1120', 'v10', 'v1010', 'w1120'].map((name) => slotOfVolume('v1{{.Task.Slot}}0', name));
  expect(slots).toEqual([12n, undefined, undefined, undefined]);
});
