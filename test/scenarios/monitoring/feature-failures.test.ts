import { afterEach, expect, it, vi } from 'vitest';

import { aborted, runTogether, sleep, Supervisor, type Clock } from '../../../src/base/index.js';
import { RestoreServer, SwarmBackupServer } from '../../../src/features/backups/manager/index.js';
import { DataServer } from '../../../src/features/data/manager/index.js';
import { Replacer } from '../../../src/features/data/manager/replacer.js';
import { DeploymentServer } from '../../../src/features/deployments/manager/index.js';
import { DiskWatch } from '../../../src/features/disks/agent/disk-watch.js';
import { ServiceFindings } from '../../../src/features/findings/manager/service-findings.js';
import { RouteKeeper } from '../../../src/features/proxy/agent/route-keeper.js';
import { CertificateKeeper } from '../../../src/features/proxy/manager/index.js';
import { AgentTunnels } from '../../../src/features/tunnels/agent/tunnels.js';
import { UsageServer } from '../../../src/features/usage/manager/index.js';
import { PRESENT } from '../../../src/sim/machine.js';
import { SUPERVISED } from '../bugs/stage.js';
import { swarm } from '../harness/operated-swarm.js';
import { RestoreSwarm, SHOP } from '../backups/restore-swarm.js';

let clock: Clock;

function supervisedSwarm(crashAgeMs?: number) {
  return swarm(1, (options, deps) => {
    ({ clock } = deps);
    return PRESENT(options, { ...deps, supervisor: new Supervisor(deps, crashAgeMs && clock.nowMs() - crashAgeMs) });
  });
}

afterEach(() => void vi.restoreAllMocks());

it.each([
  ['certificates', CertificateKeeper],
  ['data', DataServer],
  ['deployments', DeploymentServer],
  ['restores', RestoreServer],
  ['backups', SwarmBackupServer],
  ['usage', UsageServer],
  ['proxy', RouteKeeper],
  ['disks', DiskWatch],
])('runs tasks while %s keeps failing, reports it, and recovers', async (feature, { prototype }) => {
  const component = prototype as unknown as { run: (...args: unknown[]) => Promise<void> };
  const { run } = component;
  let isBroken = true;
  const fail = async (signal: AbortSignal): Promise<void> => {
    await sleep(clock, 700, signal);
    if (isBroken) throw new TypeError('a bug');
    await aborted(signal);
  };
  const runs = vi.spyOn(component, 'run').mockImplementation(function (this: unknown, ...args) {
    return runTogether(args.at(-1) as AbortSignal, [(inner) => run.call(this, ...args.slice(0, -1), inner), fail]);
  });
  const { service, after } = await supervisedSwarm();
  await after(5);
  await service('create --name web --image sound --replicas 2');
  expect(await after(120)).toEqual([expect.stringContaining(`the feature "${feature}" has failed`)]);
  expect(runs.mock.calls.length).toBeLessThan(12);
  isBroken = false;
  expect(await after(330)).toEqual([]);
});

it('runs tasks although a feature cannot be set up for a session', async () => {
  // The constructor reads this method.
  vi.spyOn(AgentTunnels.prototype as { take: unknown }, 'take', 'get').mockImplementation(() => {
    throw new TypeError('a bug');
  });
  const { service, after } = await supervisedSwarm();
  await service('create --name web --image sound --replicas 2');
  expect(await after(120)).toEqual([expect.stringContaining('the feature "tunnels" has failed')]);
});

it('keeps the findings of a rule that fails, and lists those of the others', async () => {
  const { service, after, run, findings } = await swarm();
  const codes = async () => (await findings()).map(({ code }) => code).sort();
  await service('create --name web --image missing');
  await after(60);
  const look = vi.spyOn(ServiceFindings.prototype, 'scan').mockRejectedValue(new TypeError('a bug'));
  await run('cluster hold');
  expect(await codes()).toEqual(['check-failed', 'on-hold', 'service-down']);
  look.mockRestore();
  expect(await codes()).toEqual(['on-hold', 'service-down']);
});

it.each([
  [60_000, [expect.stringContaining('has crashed')]],
  [8 * 24 * 3_600_000, []],
])('reports a crash of %i ms ago for a week', async (ageMs, expected) => {
  expect(await (await supervisedSwarm(ageMs)).after(10)).toEqual(expected);
});

it.each([
  ['stop', 'starts the service again on its old files', 1],
  ['replace', 'holds the service, because its files may be half swapped', 0],
] as const)('a restore whose step %s keeps failing %s', async (step, _outcome, starts) => {
  const shop = new RestoreSwarm(1);
  shop.cluster.program = SUPERVISED;
  await RestoreSwarm.start(1, SHOP, shop);
  const [files, before] = [shop.files('shop_pg'), shop.starts.length];
  const stop = Reflect.get(Replacer.prototype, 'stop');
  vi.spyOn(Replacer.prototype, step).mockImplementation(async function (this: Replacer) {
    await stop.call(this, ['shop_pg']);
    throw new TypeError('a bug');
  });
  await shop.succeed('data restore shop_pg --yes --detach');
  await shop.cluster.step(70_000);
  expect(shop.starts.slice(before).map((start) => start.files)).toEqual(Array.from({ length: starts }, () => files));
  expect((await shop.run('cluster doctor --json')).out).toContain('feature-failed');
});
