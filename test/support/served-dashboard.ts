import type { Lab } from './lab.js';
import { Program } from './program.js';
import { SWARMCTL } from './swarmctl.js';

/** Runs `swarmctl dashboard` at a control socket, and returns its link. */
export async function serveDashboard(lab: Lab, socket: string): Promise<string> {
  const args = ['--socket', socket, 'dashboard'];
  const program = lab.keep(new Program({ name: 'swarmctl dashboard', command: SWARMCTL, args }));
  program.start();
  return (await program.waitForOutput(/http:\S+/))[0];
}
