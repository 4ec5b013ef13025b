// Writes the manual pages of all programs to a directory. The build runs this file; without a directory it only exports the pages.
import { mkdirSync, writeFileSync } from 'node:fs';

import { NEVER } from '../base/index.js';
import { PRODUCT_VERSION } from '../platform/product.js';
import { commandTree } from './command-tree.js';
import { manPage } from './man-page.js';
import { program as rafttool } from './rafttool/program.js';
import { swarmProgram } from './swarm/program.js';
import { swarmctlProgram } from './swarmctl/commands.js';
import { processWorld } from './swarmctl/process-world.js';
import { swarmdProgram } from './swarmd/program.js';
import { recoverCommand } from './swarmd/recover.js';
import { removeNetworksCommand } from './swarmd/remove-networks.js';
import { restoreCommand } from './swarmd/restore-command.js';
import { setAddressCommand } from './swarmd/set-address.js';
import { setupCommand } from './swarmd/setup.js';
import { stopTasksCommand } from './swarmd/stop-tasks.js';

const [, , directory] = process.argv;

// The pages must show the default socket, not this user's.
delete process.env['SWARM_SOCKET'];
const swarmd = swarmdProgram();
swarmd.addCommand(setupCommand('swarmd', { flags: () => undefined, state: () => Promise.resolve() }));
swarmd.addCommand(recoverCommand(swarmd));
swarmd.addCommand(setAddressCommand(swarmd));
swarmd.addCommand(restoreCommand(swarmd));
swarmd.addCommand(removeNetworksCommand(swarmd));
swarmd.addCommand(stopTasksCommand(swarmd));
const nothing = (): Promise<void> => Promise.resolve();
const swarm = swarmProgram({
  create: nothing,
  list: nothing,
  manage: nothing,
  join: nothing,
  hub: nothing,
  engine: nothing,
  completion: nothing,
});
export const pages = [
  { tree: swarmctlProgram(processWorld(NEVER)).tree, section: 1 },
  { tree: commandTree(swarm), section: 1 },
  { tree: commandTree(swarmd), section: 8 },
  { tree: commandTree(rafttool), section: 8 },
] as const;

if (directory !== undefined) writePages(directory);

function writePages(into: string): void {
  const names = pages.map(({ tree, section }) => `${tree.names[0]}(${section})`);
  mkdirSync(into, { recursive: true });
  for (const [index, { tree, section }] of pages.entries()) {
    const seeAlso = names.filter((name) => name !== names[index]);
    const page = manPage(tree, { section, version: PRODUCT_VERSION, seeAlso });
    writeFileSync(`${into}/${tree.names[0]}.${section}`, page);
  }
}
