import { readFileSync } from 'node:fs';

import { beforeAll, beforeEach, expect, it } from 'vitest';

import { useLab } from '../support/lab.js';
import { ROOT } from '../support/package.js';
import { requires } from '../support/requirements.js';
import { startSwitch, SystemdMachine } from '../support/systemd-machine.js';

const PAGE = readFileSync(`${ROOT}docs/start/tutorial.md`, 'utf8');
const PATIENT = { timeout: 240_000, interval: 1_000 };

/** A command with a here-document, or one line with its continuations. */
const COMMAND = /^.*<<'EOF'\n[^]*?^EOF$|^(?:.*\\\n)*.+/gm;

interface Step {
  readonly host: string;
  readonly command: string;
  /** What the command prints sooner or later, according to the comment after it. */
  readonly output: string | undefined;
}

/** `npm ci` is left out: it needs a registry, and this checkout has had it. */
function stepsOf(section: string): readonly Step[] {
  return [...section.matchAll(/```sh\n(.*)\n([^]*?)```/g)].flatMap(([, first = '', block = '']) => {
    const commands = (block.match(COMMAND) ?? []).filter((command) => command !== 'npm ci');
    const hosts = first.replace('# on ', '').split(', ');
    return hosts.flatMap((host) =>
      commands.map((command) => ({ host, command, output: / # (.*)$/.exec(command)?.[1] })),
    );
  });
}

requires({ root: true, dockerd: true, netns: true, cli: true, systemd: true })('the tutorial', () => {
  const lab = useLab();
  const node1 = new SystemdMachine(lab, '198.51.100.1');
  const node2 = new SystemdMachine(lab, '198.51.100.2');
  const node3 = new SystemdMachine(lab, '198.51.100.3');
  const machines = new Map(Object.entries({ node1, node2, node3 }));
  const unread = PAGE.split('\n## ').slice(1);
  let plugIn: (machine: SystemdMachine) => Promise<void>;
  let token = '';

  /** Runs the commands of the next section, and returns what they printed. */
  async function follow(heading: string): Promise<string> {
    const section = unread.shift() ?? '';
    expect(section.split('\n')[0]).toBe(heading);
    const printed: string[] = [];
    for (const { host, command, output } of stepsOf(section)) {
      const machine = machines.get(host);
      if (machine === undefined) throw new Error(`a block of "${heading}" names no machine: ${host}`);
      const run = (): Promise<string> => machine.ok(`cd ${ROOT}; ${command.replace('TOKEN', token)}`);
      if (output === undefined) printed.push(await run());
      else await expect.poll(run, { ...PATIENT, message: command }).toBe(output);
      if (command.includes('join-token')) token = printed.at(-1) ?? '';
    }
    return printed.join('\n');
  }

  async function expectOutput(script: string, output: string): Promise<void> {
    await expect.poll(() => node2.ok(script), { ...PATIENT, message: script }).toBe(output);
  }

  async function expectApplication(version: string, nodes = [node1, node2, node3]): Promise<void> {
    await expectOutput("docker service ls --format '{{.Replicas}}'", '3/3');
    for (const { address } of nodes) {
      const requests = `for _ in 1 2 3 4 5 6; do curl http://${address}:8080 || echo failed; done`;
      await expectOutput(`${requests} | uniq`, `hello from ${version}`);
    }
  }

  const expectThreeManagers = (): Promise<void> =>
    expectOutput(
      "docker node ls --format '{{.Status}}:{{.ManagerStatus}}' | sort | xargs",
      'Ready:Leader Ready:Reachable Ready:Reachable',
    );

  beforeEach(({ onTestFailed }) =>
    onTestFailed(async () => {
      for (const machine of machines.values()) await machine.showJournal();
    }),
  );

  beforeAll(async () => {
    plugIn = await startSwitch(lab);
    for (const [name, machine] of machines) {
      await machine.boot();
      await plugIn(machine);
      await machine.importImage('busybox');
      await machine.prepareInstall();
      await machine.write('/root/.curlrc', 'max-time = 10\n');
      // The checkout is built already, so `npm pack` need not build it three times.
      await machine.ok(`hostname ${name}; hostname >/etc/hostname; cd ${ROOT}; npm pkg set scripts.prepare=true`);
    }
  }, 600_000);

  it('makes a swarm of three managers', async () => {
    await follow('Install');
    await follow('Create the swarm');
    await expectThreeManagers();
  });

  it('deploys a stack that answers on every node', async () => {
    await follow('Deploy a stack');
    await expectApplication('v1');
  });

  it('previews an update, and makes it', async () => {
    expect(await follow('Update it')).toContain('service shop_web: changes');
    await expectApplication('v2');
  });

  it('replaces the task of a machine without power', async () => {
    await node1.cutPower();
    await follow('Lose a machine');
    await expectApplication('v2', [node2, node3]);
    expect((await node2.run('swarmctl cluster doctor')).stdout).toContain('losing one more');
  });

  it('gives the machine a task again when it is back', async () => {
    await node1.boot();
    await plugIn(node1);
    await follow('Bring it back');
    await expectThreeManagers();
    await expectOutput(
      "docker service ps --filter desired-state=running --format '{{.Node}}' shop_web | sort | xargs",
      'node1 node2 node3',
    );
  });

  it('restores the lost swarm from its backup', async () => {
    await follow('Back up');
    await follow('Lose the swarm');
    for (const machine of machines.values()) await machine.until('test -z "$(docker ps --quiet)"');
    await follow('Restore');
    await expectThreeManagers();
    await expectApplication('v2');
  });

  it('ends with plain Docker', async () => {
    await follow('Clean up');
    for (const machine of machines.values()) {
      expect(await machine.ok("docker info --format '{{.Swarm.LocalNodeState}} {{.ContainersRunning}}'")).toBe(
        'inactive 0',
      );
    }
    expect(unread).toEqual([]);
  });
});
