import type { Finding } from '../../../src/api/index.js';
import { runCommand, type CommandResult } from '../engines/docker-cli.js';
import { swarmctlInside } from './swarmctl.js';
import { SWARMD } from './swarmd.js';
import { SLOW, type Member } from './test-swarm.js';
import { waitFor } from './wait.js';

export async function doctorFindings({ controlSocket }: Member): Promise<readonly Finding[]> {
  const { stdout } = await swarmctlInside(['--socket', controlSocket, 'cluster', 'doctor', '--json']);
  return (JSON.parse(stdout) as { readonly findings: readonly Finding[] }).findings;
}

/** Waits for a finding. Returns it with the first command of its remedy. */
export async function doctorFinds(
  asked: Member,
  code: Finding['code'],
): Promise<Finding & { readonly command: readonly string[] }> {
  const finding = await waitFor(
    `the finding ${code}`,
    async () => (await doctorFindings(asked)).find((one) => one.code === code) ?? false,
    SLOW,
  );
  return { ...finding, command: finding.steps.find(({ command }) => command !== undefined)?.command ?? [] };
}

/** Runs a `swarmd` command as on the member's machine, where its state directory would be the default one. */
export function runOn(
  { swarmDir, netns }: Pick<Member, 'swarmDir' | 'netns'>,
  [program, ...args]: readonly string[],
): Promise<CommandResult> {
  if (program !== 'swarmd') throw new Error(`${program} is not swarmd`);
  const own = [...args, '--state-dir', `${swarmDir}/..`];
  return netns === undefined
    ? runCommand(SWARMD, own, SLOW)
    : runCommand('nsenter', [`--net=/run/netns/${netns}`, SWARMD, ...own], SLOW);
}
