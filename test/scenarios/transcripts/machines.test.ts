import { it } from 'vitest';

import { Fleet } from '../../../src/features/machines/client/fleet.test-helper.js';
import { entryOf, expectTranscript } from './transcript.js';

/** The simulator has no ssh, so these commands get machines in memory. */
async function entry(fleet: Fleet, line: string): Promise<string> {
  const { terminal, environment } = fleet.world;
  terminal.write = (data) => terminal.writeError(data);
  Object.assign(environment, { COLUMNS: undefined, SWARM_CONTEXT: fleet.contexts.size > 0 ? 'prod' : undefined });
  const { code, err: text } = await fleet.run(line);
  return entryOf(line, { code, text });
}

it('node-add', async () => {
  const fleet = new Fleet();
  fleet.add('node1');
  fleet.add('node2').facts = { missingPrograms: ['nft'] };
  const entries = [await entry(fleet, '--context prod node add root@node1 --init')];
  fleet.closed.add('node2 4789/udp');
  entries.push(await entry(fleet, 'node add root@node2 --manager'));
  expectTranscript('node-add', entries.join('\n'));
});

it('node-upgrade', async () => {
  const fleet = new Fleet();
  const doctor = async () => 'The swarm is healthy.\n';
  const machines = ['m1', 'm2', 'm3'].map((name) =>
    Object.assign(fleet.add(name), { role: 'manager', running: 'npm', doctor }),
  );
  fleet.versions.set('old', '0.16.0').set('new', '0.17.0').set('npm', '0.15.0');
  const entries = [await entry(fleet, 'node upgrade m1 m2 m3 --package old')];
  Object.assign(machines[2] ?? {}, { failsWith: 'new' });
  entries.push(await entry(fleet, 'node upgrade m1 m2 m3'));
  expectTranscript('node-upgrade', entries.join('\n'));
});
