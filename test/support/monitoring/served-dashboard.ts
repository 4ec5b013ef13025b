import type { Lab } from '../lab/lab.js';
import { Program } from '../lab/program.js';
import { SWARMCTL } from '../lab/swarmctl.js';

/** Runs `swarmctl dashboard` at a control socket, and returns its link. */
export async function serveDashboard(lab: Lab, socket: string): Promise<string> {
  const args = ['--socket', socket, 'dashboard'];
  const program = lab.keep(new Program({ name: 'swarmctl dashboard', command: SWARMCTL, args }));
  program.start();
  return (await program.waitForOutput(/http:\S+/))[0];
}
