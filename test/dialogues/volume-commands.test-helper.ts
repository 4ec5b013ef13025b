import { lastBackups } from '../../src/features/backups/model/index.js';
import { dataFindings } from '../../src/features/data/manager/index.js';
import { DISK_STATES, type SimVolumes } from '../../src/sim/local-volumes.js';
import { by } from '../../src/store/index.js';
import type { ServiceWorld } from '../scenarios/harness/service-world.js';
import type { DialogueTrace } from './trace.test-helper.js';

/** Commands of dialogues that look at the local volumes of nodes, or get in their way. */
export function volumeCommands(
  world: ServiceWorld,
  trace: DialogueTrace,
): Record<string, (words: readonly string[]) => void> {
  const on = (node: string): SimVolumes => world.host(node).executor.localVolumes;
  return {
    files: () => {
      const names = new Map([...trace.tasks].map(([name, { id }]) => [id, name]));
      for (const node of world.store
        .view((tx) => tx.find('node', by.all()))
        .map(({ id }) => id)
        .sort()) {
        for (const [volume, { files }] of on(node).volumes) {
          trace.say(
            [
              `${node} ${volume}:`,
              ...files.map((file) => names.get(file) ?? (file === 'plain' ? file : 'earlier')),
            ].join(' '),
          );
        }
      }
    },
    'data-findings': () => {
      for (const { severity, code, what, why, action } of world.store.view((tx) =>
        dataFindings(tx, 0, lastBackups(tx)),
      )) {
        trace.say(`${severity} ${code}: ${what}\n  why: ${why}\n  do: ${action}`);
      }
    },
    unpacking: ([node = '', state]) => {
      on(node).disk = DISK_STATES.find((known) => known === state) ?? 'well';
    },
    capacity: ([node = '', megabytes]) => {
      on(node).capacityBytes = Number(megabytes) * 1_000_000;
    },
    'direct-access': ([node = '', state]) => {
      on(node).canCopyLive = state === 'on';
    },
    userns: ([node = '', state]) => {
      on(node).remapsUsers = state === 'on';
    },
    wipe: ([node = '', volume = '']) => {
      const { executor } = world.host(node);
      const users = [...executor.localVolumes.users].filter(([, { volumes }]) => volumes.includes(volume));
      if (users.some(([, { isRunning }]) => isRunning())) return trace.say(`${volume} is in use`);
      for (const [name] of users) executor.lose(name);
      executor.localVolumes.volumes.delete(volume);
    },
    plain: ([node = '', ...volumes]) => {
      on(node).users.delete('plain');
      on(node).addUser('plain', { volumes, isTask: false, isRunning: () => true });
      on(node).startUser('plain');
    },
  };
}
