import { writeFileSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import { StateDisk } from '../../support/chaos/state-disk.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { EngineNode } from '../../support/engines/engine-nodes.js';
import { useLab } from '../../support/lab/lab.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { requires } from '../../support/runner/requirements.js';
import { containersOf, converged, tasksOf } from '../../support/lab/swarm.js';
import { HOST_NETWORK_ONLY, SLOW } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const NVIDIA_SMI = `#!/bin/sh
echo 'GPU 0: Stand-in (UUID: GPU-aaaa-0)'
echo 'GPU 1: Stand-in (UUID: GPU-bbbb-1)'
`;

/** Prints the two bytes by which an ext4 file system is known. */
const magicOf = (path: string): readonly string[] => words(`busybox od -An -tx1 -j1080 -N2 ${path}`);

requires({ root: true, dockerd: true, netns: true, cli: true })('a task', () => {
  const lab = useLab(HOST_NETWORK_ONLY);
  let plain: EngineNode;
  let newest: EngineNode;
  let old: EngineNode;
  let device: string;

  beforeAll(async () => {
    const [mounted, bin, network] = [lab.makeDirectory(), lab.makeDirectory(), await lab.network()];
    await StateDisk.mount(lab.directory, 'device', mounted);
    device = (await runCommand('findmnt', ['-no', 'SOURCE', mounted])).stdout.trim();
    writeFileSync(`${bin}/nvidia-smi`, NVIDIA_SMI, { mode: 0o755 });
    const node = async (name: string, engine: 'machine' | 'newest', ...args: readonly string[]) => {
      const host = await network.namespace();
      const dockerd = await lab.dockerd(name, { netns: host.name, engine });
      return new EngineNode(lab, dockerd, host, { args, env: { PATH: `${bin}:${process.env['PATH']}` } });
    };
    [plain, newest, old] = await Promise.all([
      node('plain', 'newest'),
      node('newest', 'newest', '--allow-device', device, '--allow-gpus'),
      node('old', 'machine', '--allow-device', device),
    ]);
    await EngineNode.form(plain, newest, old);
  });

  const create = (name: string, flags: string, image = 'busybox'): Promise<string> =>
    plain.docker.ok(
      words(`service create -d --no-resolve-image --stop-grace-period 1s --name ${name} ${flags} ${image} sleep 3600`),
    );

  async function inside({ local }: EngineNode, service: string, command: readonly string[]): Promise<string> {
    const [container] = await containersOf(local, service);
    const { stdout, stderr } = await local.run(['exec', container?.ID ?? '', ...command]);
    return (stdout + stderr).trim();
  }

  it('reads a device on the nodes that allow it, and gets nothing for the labels of its image', async () => {
    for (const { local } of [newest, old]) {
      const id = await local.ok(words('create busybox true'));
      await local.ok(['commit', '-c', 'LABEL com.swarmkit.privileged=true', id, 'greedy']);
    }
    await create('reader', `--mode global --container-label com.swarmkit.devices=${device}:/dev/given:r`, 'greedy');
    const tasks = await converged(plain.docker, 'reader', 2, SLOW);
    expect(tasks.map(({ Node }) => Node).sort()).toEqual(['newest', 'old']);
    for (const node of [newest, old]) {
      expect(await inside(node, 'reader', magicOf('/dev/given'))).toBe('53 ef');
      expect(await inside(node, 'reader', magicOf(device))).toContain('No such file');
    }
  });

  it('asks the engine for the cards that it was assigned', async () => {
    await create('model', '--restart-condition none --container-label com.swarmkit.gpus=2');
    // Without a driver the container does not start, but it stays.
    const id = await waitFor(
      'a container',
      async () => (await newest.local.lines(words('ps -aq -f name=model')))[0],
      SLOW,
    );
    expect(await newest.local.json(['inspect', '-f', '{{json .HostConfig.DeviceRequests}}', id])).toMatchObject([
      { Driver: 'nvidia', DeviceIDs: ['GPU-aaaa-0', 'GPU-bbbb-1'], Capabilities: [['gpu']] },
    ]);
  });

  it('waits until a node allows privileges, and stops when its flag is withdrawn', async () => {
    await create('builder', '--container-label com.swarmkit.privileged=true');
    const why = async (): Promise<string> => plain.ctl(`task why ${(await tasksOf(plain.docker, 'builder'))[0]?.ID}`);
    await expect
      .poll(why, { timeout: SLOW.timeoutMs })
      .toContain('does not allow privileged tasks: start swarmd with --allow-privileged');
    await newest.restartWith('--allow-privileged');
    expect(await converged(plain.docker, 'builder', 1, SLOW)).toMatchObject([{ Node: 'newest' }]);
    expect(await inside(newest, 'builder', magicOf(device))).toBe('53 ef');
    expect(await converged(plain.docker, 'reader', 1, SLOW)).toMatchObject([{ Node: 'old' }]);
    await waitFor('the reader to stop', async () => (await containersOf(newest.local, 'reader')).length === 0, SLOW);
  });

  it.each([
    [
      '-- --allow-device /dev/ttyUSB0 --allow-gpus --allow-privileged',
      /ExecStart=.* --allow-device \/dev\/ttyUSB0 --allow-gpus --allow-privileged/,
    ],
    ['-- --allow-device /dev/ttyUSB0:/dev/zigbee', /Write only its path below \/dev/],
    ['--executor process -- --allow-gpus', /--allow-gpus: only valid with --executor docker/],
    ['-- --allow-gpus --generic-node-resources gpu=2', /take it out of --generic-node-resources/],
  ])('has its node set up with %s', async (flags, answer) => {
    const { stdout, stderr } = await runCommand(`${REPOSITORY}/bin/swarmd`, words(`setup --dry-run ${flags}`));
    expect(stdout + stderr).toMatch(answer);
  });
});
