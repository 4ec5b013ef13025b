import { describe, expect, it } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { checkoutOf, SERVER_DIRECTORY, type Checkout } from './project.js';
import { Repository } from './repository.js';
import { ComposeSwarm } from './swarm.js';

const CONF = `${SERVER_DIRECTORY}/conf`;

/** Without the anonymous volume, which has no backup and would keep a restore on its node. */
function checkout(): Checkout {
  const { file, tracked } = checkoutOf();
  const web = file.services['web'] ?? expect.unreachable();
  const volumes = (web.volumes ?? []).filter(({ source }) => source !== undefined);
  return { file: { ...file, services: { ...file.services, web: { ...web, volumes } } }, tracked };
}

/** The stack has taken over the project of m1. Jobs outside the stack back up a folder and a volume, and so use them. */
async function begin() {
  const swarm = await new ComposeSwarm().start();
  const repository = new Repository(swarm);
  swarm.script = (task) => repository.scriptOf(task) ?? {};
  const run = async (line: string) => (await swarm.succeed(line)).replaceAll(/\s+/g, ' ');
  await swarm.composeUp('m1', checkout());
  await run(`stack deploy app0 --adopt --yes --file ${swarm.checkOut(checkout(), SERVER_DIRECTORY)}`);
  swarm.shell.files.set('/keys', 'RESTIC_PASSWORD=a');
  await run('secret create keys --file /keys');
  for (const volume of ['app0_folder.conf', 'app0_uploads'])
    await run(`data backup ${volume} --schedule @yearly --secret keys`);
  return { swarm, run };
}

describe('a host folder that a restore has left', () => {
  it('is not offered to data prune, which deletes no folder', async () => {
    const { swarm, run } = await begin();
    await run('data restore app0_folder.conf app0_uploads --to w3 --yes');
    await swarm.cluster.step(30_000);
    const { text } = await swarm.run('cluster doctor --json');
    const { findings } = JSON.parse(text.slice(0, text.lastIndexOf('\n}') + 2)) as { findings: readonly Finding[] };
    const adviceFor = (volume: string) =>
      findings.find(({ code, subject }) => code === 'data-newer-copy' && subject === volume)?.action;
    expect(adviceFor('app0_uploads')).toContain('swarmctl data prune app0_uploads --node m1');
    expect(adviceFor('app0_folder.conf')).not.toContain('swarmctl data prune');
    expect(adviceFor('app0_folder.conf')).toContain(CONF);
  });
});

describe('the removal of a stack whose volumes a job outside it uses', () => {
  it('names the outdated folder, and counts the old copies', async () => {
    const { run } = await begin();
    await run('data move app0_uploads --to w2');
    const said = await run('stack rm app0');
    expect(said).toContain(`warning: ${CONF} on m1 is outdated: the current files are in volume app0_folder.conf`);
    expect(said).toContain('kept 1 old copy');
  });

  it.each([false, true])('names the kept files that Compose would not find; removed before: %s', async (isRemoved) => {
    const { swarm, run } = await begin();
    await run('data move app0_uploads --to w2');
    for (const volume of ['app0_folder.conf', 'app0_uploads']) swarm.files('w2', volume)?.push('later');
    if (isRemoved) await run('stack rm app0');
    const said = await run('stack rm app0 --volumes --yes');
    for (const volume of ['app0_folder.conf', 'app0_uploads'])
      expect(said).toContain(`warning: ${volume} on w2 has the current files, and stays there`);
    await run(`${/swarmctl (stack rm --to-compose app0)/.exec(said)?.[1]} --yes`);
    expect(swarm.files('m1', CONF)).toContain('later');
    expect(swarm.files('m1', 'app0_uploads')).toContain('later');
  });

  it('warns of a kept folder whose files have returned to the node, but not to its directory', async () => {
    const { run } = await begin();
    await run('data move app0_uploads --to w2');
    await run('data move app0_uploads app0_folder.conf --to m1 --replace');
    const said = await run('stack rm app0 --volumes --yes');
    expect(said).toContain('warning: app0_folder.conf on m1 has the current files, and stays there');
    expect(said).not.toContain('warning: app0_uploads');
  });

  it('does not warn of kept volumes that are where Compose has left them', async () => {
    const { run } = await begin();
    expect(await run('stack rm app0 --volumes --yes')).not.toContain('stays there');
  });
});
