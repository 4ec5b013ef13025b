import { mkdir } from 'node:fs/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { keysMissingFrom } from '../../../src/features/compose/model/keys.js';
import { ADDRESS_CASES } from '../../support/compose-comparison/address-cases.js';
import type { Case, Observation } from '../../support/compose-comparison/case.js';
import { FILE_CASES } from '../../support/compose-comparison/file-cases.js';
import { FOLDER_CASES } from '../../support/compose-comparison/folder-cases.js';
import { HEALTH_CASES } from '../../support/compose-comparison/health-cases.js';
import { GROUP_CASES } from '../../support/compose-comparison/group-cases.js';
import { NAME_CASES } from '../../support/compose-comparison/name-cases.js';
import { GPU_CASE, NETWORK_CASES, REFUSED_CASES } from '../../support/compose-comparison/network-cases.js';
import { ORDER_CASE, PROCESS_CASES } from '../../support/compose-comparison/process-cases.js';
import { fileOf, homeWith, TriedProject, type Setting } from '../../support/compose-comparison/project.js';
import { RIGHTS_CASES } from '../../support/compose-comparison/rights-cases.js';
import { words, type CommandResult } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { eventually } from '../../support/networks/probes.js';
import { COMPOSE_5, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';

/** Twenty containers start, beside other test files. */
const LONG = { timeout: 420_000 };

const CASES = {
  ...PROCESS_CASES,
  ...FILE_CASES,
  ...FOLDER_CASES,
  ...GROUP_CASES,
  ...HEALTH_CASES,
  ...NETWORK_CASES,
  ...ADDRESS_CASES,
  ...NAME_CASES,
  ...RIGHTS_CASES,
  'order and restarts': ORDER_CASE,
};

it('has a case for every key of a Compose file that we take', () => {
  expect(keysMissingFrom([fileOf([...Object.values(CASES), GPU_CASE])])).toEqual([]);
});

it('gives each service of the cases its own name', () => {
  const names = Object.values(CASES).flatMap(({ services }) => Object.keys(services));
  expect(names.filter((name, at) => names.indexOf(name) !== at)).toEqual([]);
});

requires({ ...MACHINES, newestClients: true, compose5: true })('a project under Compose and in the swarm', () => {
  const lab = useLab();
  let host: OurMachine;
  let digits = 80;

  beforeAll(async () => {
    const machine = await startMachine(lab, await lab.network(), 'm1');
    host = await addSwarmd(lab, machine, words('--allow-privileged --allow-device /dev/zero'));
    await host.docker.ok(words(`swarm init --advertise-addr ${host.address}`));
  });

  describe('with Compose of Debian', () => compare(`${NEWEST_PLUGINS}/docker-compose`));
  describe('with Compose 5', () => compare(COMPOSE_5));

  function compare(path: string): void {
    let [judge, ours] = [] as unknown as [TriedProject, TriedProject];
    let printed: string;

    async function projectOf(runner: Setting['runner'], cases: readonly Case[]): Promise<TriedProject> {
      const place = { directory: lab.makeDirectory(), digits: ++digits, name: `p${digits}` };
      const project = new TriedProject({ ...place, host, runner, home: await homeWith(lab, path) });
      await project.write(cases);
      return project;
    }

    const both = (cases: readonly Case[]) => Promise.all([projectOf('compose', cases), projectOf('swarm', cases)]);

    beforeAll(async () => {
      [judge, ours] = await both(Object.values(CASES));
      await Promise.all([judge.makeExternals(), ours.makeExternals()]);
      const [up, deployed] = await Promise.all([
        judge.docker('compose --profile on up --detach'),
        ours.deploy('--profile on --yes'),
      ]);
      outputOf(up, 0);
      printed = outputOf(deployed, 0);
    }, LONG.timeout);

    it.each(Object.entries(CASES))('shows the same, or has a note: %s', async (_name, tried) => {
      await shows(judge, tried, ({ is, underCompose2 = is }) => (path === COMPOSE_5 ? is : underCompose2));
      await shows(ours, tried, ({ is, differs }) => differs?.is ?? is);
      const noted = [
        ...(tried.named ?? []),
        ...(tried.observations ?? []).flatMap(({ differs }) => differs?.noted ?? []),
      ];
      const keys = printed.match(/^note: .*/gm)?.flatMap((line) => line.split(/[:,;]? /));
      for (const key of noted) expect(keys, printed).toContain(key);
    });

    if (path === COMPOSE_5) {
      it('shows the same folders through a context', LONG, async () => {
        const cases = Object.values(FOLDER_CASES);
        const remote = await projectOf('swarm', cases);
        outputOf(await remote.docker(`context create far --docker host=unix://${host.swarmd.socketPath}`), 0);
        expect(outputOf(await remote.deploy('--context far --yes'), 1)).toMatch(/\.\/absent: .* create it/);
        await mkdir(`${remote.setting.directory}/absent`);
        outputOf(await remote.deploy('--context far --yes'), 0);
        for (const tried of cases) await shows(remote, tried, ({ is }) => is);
      });
    }

    it('stores no secret that only a build uses, and starts no service whose profile is off', async () => {
      const own = async (noun: string): Promise<readonly string[]> =>
        (await ours.docker(`${noun} ls --format {{.Name}} --filter name=${ours.setting.name}_`)).stdout.match(
          /(?<=_)\w+/g,
        ) ?? [];
      expect((await own('secret')).toSorted()).toEqual(['dashed', 'included', 'plain']);
      expect(await own('service')).not.toContain('off');
    });

    it('plans no change for the same files, and prunes no service whose profile is off', LONG, async () => {
      const plan = outputOf(await ours.deploy('--plan --prune --verbose'), 0);
      const steps = plan.match(/^service .*/gm) ?? [];
      expect(
        steps.filter((step) => !step.includes('stays')),
        plan,
      ).toEqual([]);
      expect(steps.length).toBeGreaterThan(Object.keys(CASES).length);
    });

    it('is refused by name where the swarm would differ', LONG, async () => {
      const cases = Object.values(REFUSED_CASES);
      const [running, refused] = await both(cases);
      outputOf(await running.docker('compose up --detach'), 0);
      for (const tried of cases) await shows(running, tried, ({ is }) => is);
      const keys = outputOf(await refused.deploy('--yes'), 1).match(/(?<=^ {2})[^:]+/gm);
      expect(keys?.toSorted()).toEqual(cases.flatMap(({ named = [] }) => named).sort());
    });

    it('starts nothing that needs a graphics card', LONG, async () => {
      const [failing, waiting] = await both([GPU_CASE]);
      for (const name of Object.keys(GPU_CASE.services)) {
        expect(outputOf(await failing.docker(`compose up --detach ${name}`), 1)).toContain(
          'could not select device driver',
        );
      }
      expect(outputOf(await waiting.deploy('--plan --verbose'), 0).match(/no suitable node.*GPUs/g)).toHaveLength(2);
    });
  }
});

function outputOf({ code, stdout, stderr }: CommandResult, wanted: number): string {
  expect(code, stdout + stderr).toBe(wanted);
  return stdout + stderr;
}

/** Waits until all observations of the case are as wanted in the same attempt. */
function shows(project: TriedProject, tried: Case, wanted: (observation: Observation) => string): Promise<void> {
  return eventually(async () =>
    expect(await project.look(tried), `under ${project.setting.runner}`).toEqual(
      (tried.observations ?? []).map(wanted),
    ),
  );
}
