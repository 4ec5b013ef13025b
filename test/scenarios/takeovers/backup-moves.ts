import { usesIn } from '../careless/tables.js';
import { PROJECT } from './project.js';
import type { ComposeMove, ComposeUser } from './user.js';

/** Lines of `data restore`. */
const MOMENTS = [/./, /^filling/m, /^stopping/m, /^stopping/m] as const;

/** Longer than a restore takes once all nodes are back. */
const RESTORE_MS = 20_000;

const BACKUP = 'data backup --schedule --secret';

/** Each backs a volume up, lets production write on, and then runs a command. */
export const BACKUP_MOVES: readonly ComposeMove[] = [
  restore('restores a volume', '', (_user, volume) => volume),
  restore('restores a volume on another node', '--to --skip-start', (user, volume) => {
    return `${volume} --to ${user.pick(user.stage.nodes)} --skip-start`;
  }),
  restore('restores an older snapshot', '--snapshot', (user, volume) => {
    return `${volume} --snapshot ${user.pick(user.stage.repository.ids) ?? 'a0'}`;
  }),
  afterBackup('is disturbed in a restore', 'data restore', (user, volume) => {
    // The leader continues a restore whose command has ended, and its switch stops the tasks.
    user.correctLater(`restore of ${volume}`, () => user.stage.pass(RESTORE_MS));
    return user.disturb(user.start(`data restore ${volume}`), MOMENTS);
  }),
  afterBackup('undoes a restore', 'data restore --undo', async (user, volume) => {
    await user.run(`data restore ${volume}`);
    await user.linger();
    await user.run(`data restore ${volume} --undo`);
  }),
  afterBackup('cancels a restore', 'data restore --detach --cancel', async (user, volume) => {
    await user.run(`data restore ${volume} --detach`);
    await user.linger();
    await user.run(`data restore ${volume} --cancel`);
  }),
  afterBackup('tests a backup', 'data restore --test', (user, volume) => user.run(`data restore ${volume} --test`)),
  afterBackup('restores into a new volume', 'data restore --as', (user, volume) =>
    user.run(`data restore ${volume} --as ${user.pick([`copy${user.newNumber()}`, `${PROJECT}_pg`])}`),
  ),
  afterBackup('restores a stack that has lost nothing', 'data restore --stack --allow-empty', async (user) => {
    await user.repair();
    await user.stage.pass(10_000);
    await user.run(`data restore --stack ${user.stack} --allow-empty`);
  }),
  afterBackup('tests all backups', 'data restore --all --test', (user) => user.run('data restore --all --test')),
  afterBackup('backs the stack up', 'data backup --stack', (user) => user.run(`data backup --stack ${user.stack}`)),
  afterBackup('backs up before a deployment', 'stack deploy --backup', (user) =>
    user.run(`${user.deployment({ tag: `${user.newNumber()}` })} --backup`),
  ),
];

function restore(name: string, flags: string, args: (user: ComposeUser, volume: string) => string): ComposeMove {
  return afterBackup(name, `data restore ${flags}`, (user, volume) => user.run(`data restore ${args(user, volume)}`));
}

/** @param uses the command and the flags that follow the backup. */
function afterBackup(
  name: string,
  uses: string,
  next: (user: ComposeUser, volume: string) => Promise<unknown>,
): ComposeMove {
  return {
    name,
    covers: [...usesIn(BACKUP), ...usesIn(uses)],
    side: 'stack',
    async make(user) {
      const volume = user.pick([`${PROJECT}_pg`, `${PROJECT}_uploads`, `${user.stack}_folder.conf`]);
      await user.run(`data backup ${volume} --schedule @yearly --secret keys`);
      await user.linger();
      await next(user, volume);
    },
  };
}
