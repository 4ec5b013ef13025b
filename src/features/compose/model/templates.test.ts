import { expect, it } from 'vitest';
import { expandTaskSpec } from '../../../agent/template/expand.js';
import { containerOfSpec, create, ServiceSchema, TaskSchema } from '../../../api/index.js';
import type { DeployTarget } from './placement.js';
import { Remarks } from './remarks.js';
import { environmentOf } from './templates.js';

const taskWith = (value: string) => ({ runtime: { case: 'container' as const, value: { env: [`T=${value}`] } } });

/** @param stored the part of the value that a stored variable has brought. */
function translated(value: string, { stored = '', deployed = '' } = {}) {
  const marked = stored === '' ? value : value.replace(stored, stored.replaceAll('{', '_'));
  const service = { environment: { T: value }, 'x-#stored': { T: marked } };
  const old = create(ServiceSchema, { spec: { annotations: { name: 'shop_web' }, task: taskWith(deployed) } });
  const deployTarget = { services: [old] } as unknown as DeployTarget;
  const remarks = new Remarks();
  const namedService = { name: 'web', service, project: { name: 'shop', services: {} } };
  const inSpec = environmentOf(namedService, deployTarget, remarks)['T'] ?? '';
  const task = expandTaskSpec(create(TaskSchema, { slot: 7n, spec: taskWith(inSpec) }), undefined);
  return { inSpec, arrives: containerOfSpec(task.spec)?.env[0]?.slice(2), notes: remarks.notes.join() };
}

it.each(['{{.Task.Slot}}', '{{ .Task.Title }} is due', '{{"{{"}}', 'p{{w', '{{{{{x}}}', '{{- .Node.ID -}}\n'])(
  'hands the stored value %j over as it is',
  (value) => {
    expect(translated(value, { stored: value })).toMatchObject({ arrives: value, notes: '' });
  },
);

it("fills in a file's template beside a stored one, and says so until it is deployed", () => {
  const value = '{{.Task.Slot}} {{ .Task.Slot }}';
  const { inSpec, arrives, notes } = translated(value, { stored: '{{ .Task.Slot }}' });
  expect([arrives, notes]).toEqual(['7 {{ .Task.Slot }}', expect.stringContaining('environment.T: the swarm fills')]);
  expect(translated(value, { stored: '{{ .Task.Slot }}', deployed: inSpec })).toMatchObject({ inSpec, notes: '' });
});

it('takes the advised escape, and leaves the templates of other programs', () => {
  expect(translated('{{"{{"}} .Task.Slot }}')).toMatchObject({ arrives: '{{ .Task.Slot }}', notes: '' });
  expect(translated('{{ .Task.Title }}')).toMatchObject({
    arrives: '{{ .Task.Title }}',
    notes: expect.stringContaining('names no field'),
  });
});
