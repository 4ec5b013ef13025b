import { expect } from 'vitest';

import type { Finding, TaskSpec } from '../../../src/api/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET, PRESENT } from '../../../src/sim/machine.js';

const SCRIPTS: Readonly<Record<string, SimScript>> = {
  crash: { runMs: 300, exitCode: 3 },
  late: { runMs: 8_000, exitCode: 4 },
  seldom: { runMs: 45_000, exitCode: 5 },
  quits: { runMs: 45_000, exitCode: 0 },
  cut: { runMs: 45_000, exitCode: 255 },
  ends: { runMs: 300, exitCode: 0 },
  missing: { prepareError: 'no such image' },
  rare: { runMs: 360_000, exitCode: 6 },
  stuck: { startMs: 3_600_000 },
  hangs: { prepareMs: 3_600_000 },
  slow: { startMs: 20_000 },
};

export function imageOf(spec: TaskSpec | undefined): string {
  return spec?.runtime.case === 'container' ? spec.runtime.value.image : '';
}

/** Simulated managers and `swarmctl`. The name of an image says how its tasks behave. */
export async function swarm(managers = 1, program = PRESENT) {
  const cluster = new SimCluster({ seed: 1, script: ({ spec }) => SCRIPTS[imageOf(spec)] ?? {} });
  cluster.program = program;
  for (let at = 0; at < managers; at++) {
    const machine = at === 0 ? cluster.addManager() : cluster.addPeerManager();
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
  }
  return operated(cluster);
}

export function operated(cluster: SimCluster) {
  const run = (command: string, at = cluster.manager, limitMs?: number) => {
    const shell = new TestWorld();
    shell.channel = cluster.network.host(at.host).dialSocket(CONTROL_SOCKET);
    return cluster.wait(shell.run(command), limitMs);
  };
  const findings = async (at = cluster.manager): Promise<readonly Finding[]> => {
    const report = JSON.parse((await run('cluster doctor --json', at)).out) as { findings: Finding[] };
    return report.findings.filter(({ severity }) => severity !== 'note');
  };
  const after = async (seconds: number): Promise<readonly string[]> => {
    await cluster.step(seconds * 1_000);
    return (await findings()).map(({ severity, what, why }) => `${severity}: ${what}: ${why}`);
  };
  const service = async (args: string): Promise<void> => {
    const { code, err } = await run(`service ${args} --detach`);
    expect(code, err).toBe(0);
  };
  /** The manager comes back with the current release. */
  const reboot = async (): Promise<void> => {
    const { manager } = cluster;
    cluster.crash(manager, 'machine');
    await cluster.step(5_000);
    manager.program = PRESENT;
    cluster.start(manager);
  };
  return { cluster, run, findings, after, service, reboot };
}
