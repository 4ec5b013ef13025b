import { setTimeout as delay } from 'node:timers/promises';

import { expect } from 'vitest';

import { randomInt, type Random } from '../../../src/base/index.js';
import { words, type DockerCli } from '../docker-cli.js';
import type { Program } from '../program.js';
import { NEWEST_CLI } from '../requirements.js';
import { containersOf, nodeIs, tasksOf } from '../swarm.js';
import type { Host } from '../traffic/host.js';
import { waitFor } from '../wait.js';
import type { Site } from './site.js';
import type { RowWriter } from './writer.js';

export interface Scene {
  readonly site: Site;
  readonly writer: RowWriter;
  readonly random: Random;
}

/** What a user does to a database. After each, it must take rows again without a further command. */
export const STEPS = {
  'renames the service': async ({ site, random }) => {
    const old = site.serviceName;
    site.project.service += 'x';
    site.project.port++;
    await refused(site, await site.deployment(), `beside ${old}, which has left the file: add --prune`);
    if (randomInt(random, 2) === 0) return void (await site.command(await site.deployment('--prune')));
    const stdin = await site.command(await site.deployment('--print'));
    const args = `stack deploy --detach --resolve-image never --prune -c - ${site.project.stack}`;
    await site.manager.docker.ok(words(args), { stdin });
  },

  'renames the stack': async ({ site }) => {
    const { stack } = site.project;
    site.project.stack += 'x';
    site.project.port++;
    await refused(site, await site.deployment(), `belongs to stack ${stack}`);
    await site.manager.docker.ok(words(`stack rm ${stack}`));
    await site.command(await site.deployment());
  },

  'interrupts a deployment, and repeats it': async ({ site, random }) => {
    site.project.version++;
    const deployment = await site.deployment(randomInt(random, 2) === 0 ? '--prune' : '');
    await interrupt(site.background(deployment), /service \w+: /, random);
    await site.command(deployment);
  },

  "scales to 0, and prunes at the swarm's socket": async ({ site }) => {
    const [home] = await site.homeAndOther();
    await scaleDown(site, home);
    await prune(home.docker);
    await site.command(`service scale --detach ${site.serviceName}=1`);
  },

  "scales to 0, and prunes at the engine's socket": async ({ site, writer, random }) => {
    const [[home], { pg }] = [await site.homeAndOther(), site.project.volumes];
    const engine = site.lab.cli(NEWEST_CLI, home.dockerd);
    await prune(engine);
    expect(await writer.missing()).toEqual([]);
    await scaleDown(site, home);
    await prune(engine);
    const isMadeAnew = randomInt(random, 2) === 0;
    if (isMadeAnew) await engine.ok(words(`volume create ${pg}`));
    await site.command(`service scale --detach ${site.serviceName}=1`);
    const trouble = `volume ${pg} was removed from ${home.name}${isMadeAnew ? ' and made anew' : ''}`;
    const errors = async () => (await tasksOf(site.manager.docker, site.serviceName)).map(({ Error }) => Error);
    await waitFor('the task to say why it waits', async () => (await errors()).some((text) => text.includes(trouble)));
    const remedy = `data assign ${pg} --node ${home.name}`;
    const { code, stdout } = await site.tryCommand('cluster doctor');
    expect([code, stdout.replaceAll(/\s+/g, ' ')]).toEqual([1, expect.stringContaining(`swarmctl ${remedy}`)]);
    expect(await containersOf(engine, site.serviceName)).toEqual([]);
    writer.acknowledged.length = 0;
    await site.command(`${remedy} --yes`);
  },

  'moves the volume': async ({ site }) => {
    const [, other] = await site.homeAndOther();
    await site.command(`data move ${site.project.volumes.pg} --to ${other.name} --replace`);
    expect((await site.homeAndOther())[0].name).toBe(other.name);
  },

  'interrupts a move': async ({ site, random }) => {
    const [, other] = await site.homeAndOther();
    const move = site.background(`data move ${site.project.volumes.pg} --to ${other.name} --replace`);
    await interrupt(move, randomInt(random, 3) === 0 ? /^stopping/m : /^copying/m, random);
    await waitFor('the clean-up', async () => !/moving|arriving|clean-up/.test(await site.command('data ls')));
  },

  'drains its node': async ({ site }) => {
    const [home] = await site.homeAndOther();
    await site.manager.docker.ok(words(`node update --availability drain ${home.name}`));
    const why = async () => (await site.command(`task why ${site.serviceName}.1`)).includes('which is drained');
    await waitFor('the task to wait for its node', why);
    await site.manager.docker.ok(words(`node update --availability active ${home.name}`));
  },

  'loses the power of its node': async ({ site, random }) => {
    const [home] = await site.homeAndOther();
    await home.cutPower();
    if (randomInt(random, 2) === 0) await nodeIs(site.manager.docker, home.name, 'Down');
    await home.boot();
  },
} satisfies Record<string, (scene: Scene) => Promise<void>>;

export type StepName = keyof typeof STEPS;

async function refused(site: Site, command: string, text: string): Promise<void> {
  const { code, stderr } = await site.tryCommand(command);
  expect([code, stderr]).toEqual([1, expect.stringContaining(text)]);
  expect(await site.command('service ls')).not.toContain(site.serviceName);
}

async function interrupt(command: Program, after: RegExp, random: Random): Promise<void> {
  await command.waitForOutput(after);
  await delay(randomInt(random, 2_000));
  await (randomInt(random, 2) === 0 ? command.kill() : command.stop('SIGINT'));
}

async function scaleDown(site: Site, home: Host): Promise<void> {
  await site.command(`service scale --detach ${site.serviceName}=0`);
  await waitFor('the database to stop', async () => (await home.containers()).size === 0);
}

async function prune(docker: DockerCli): Promise<void> {
  await docker.ok(words('system prune --force --volumes'));
  await docker.ok(words('volume prune --force --all'));
}
