import { copyFileSync, writeFileSync } from 'node:fs';

import { beforeAll, describe, expect, it } from 'vitest';

import { busyboxTar } from '../../support/images/busybox-image.js';
import { StateDisk } from '../../support/chaos/state-disk.js';
import { runCommand, words, type DockerCli } from '../../support/engines/docker-cli.js';
import { Dockerd, type EngineChoice } from '../../support/engines/dockerd.js';
import { EngineNode } from '../../support/engines/engine-nodes.js';
import { useLab } from '../../support/lab/lab.js';
import { Program } from '../../support/lab/program.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { converged, tasksOf } from '../../support/lab/swarm.js';
import { HOST_NETWORK_ONLY, SLOW } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const POLL = { timeout: SLOW.timeoutMs, interval: 250 };
const CREATE = 'service create -d --no-resolve-image --stop-signal KILL --constraint node.role==manager';

requires({ root: true, dockerd: true, netns: true, cli: true, newestEngine: true, registry: true })('a node', () => {
  const lab = useLab();
  let nodes: readonly [EngineNode, EngineNode, EngineNode];
  let first: EngineNode;
  let stock: Dockerd;
  let builder: DockerCli;
  let registry: Program;
  let app: string;
  let disk: StateDisk;

  beforeAll(async () => {
    const network = await lab.network();
    const [addr, store, small] = [`${network.address}:5000`, lab.makeDirectory(), lab.makeDirectory()];
    app = `${addr}/app`;
    const config = { version: '0.1', storage: { filesystem: { rootdirectory: store } }, http: { addr } };
    writeFileSync(`${store}/config.yml`, JSON.stringify(config));
    registry = new Program({ name: 'registry', command: 'docker-registry', args: ['serve', `${store}/config.yml`] });
    lab.keepKilled(registry).start();
    disk = await StateDisk.mount(lab.directory, 'small', small);
    const args = [...HOST_NETWORK_ONLY, '--insecure-registry', addr];
    const engine = async (name: string, choice: EngineChoice, directory = lab.makeDirectory()) => {
      const host = await network.namespace();
      const dockerd = new Dockerd({ ...choice, name, directory, netns: host.name, args });
      lab.keepKilled(dockerd.program);
      await dockerd.start();
      return [dockerd, host] as const;
    };
    const [classic, containerd, old, other] = await Promise.all([
      engine('classic', {}, small),
      engine('containerd', { imageStore: 'containerd' }),
      engine('old', { engine: 'machine' }),
      engine('stock', {}),
    ]);
    nodes = [new EngineNode(lab, ...classic), new EngineNode(lab, ...containerd), new EngineNode(lab, ...old)];
    [first] = nodes;
    [stock] = other;
    builder = lab.cli(installedClis()[0]?.path ?? '', stock);
    await EngineNode.form(...nodes);
    await first.admit(builder, other[1].address, 'worker');
    await waitFor('the registry', () => registry.output.includes('listening on'));
  });

  /** Makes an image with a layer of its own on the stock node. */
  async function build(name: string, tag: string): Promise<void> {
    const directory = lab.makeDirectory();
    copyFileSync(await busyboxTar(), `${directory}/tar`);
    writeFileSync(`${directory}/${name}`, name);
    await runCommand('tar', words(`-rf ${directory}/tar -C ${directory} ${name}`));
    await builder.ok(['import', '-c', `LABEL name=${name}`, `${directory}/tar`, tag]);
  }

  /** Returns the name with its digest, as the docker CLI writes it into a spec. */
  async function publish(name: string, tag = name): Promise<string> {
    await build(name, `${app}:${tag}`);
    return `${app}:${tag}@${/sha256:\w+/.exec(await builder.ok(['push', `${app}:${tag}`]))?.[0]}`;
  }

  /** The images or running containers of each node, by their label. */
  function listed(kind: 'images' | 'containers'): Promise<readonly string[]> {
    return Promise.all(
      nodes.map(async ({ local }) => {
        const list = await local.engine.json<{ Labels: { name: string } }[]>('GET', `/${kind}/json`);
        return list
          .map(({ Labels }) => Labels.name)
          .sort()
          .join(' ');
      }),
    );
  }

  const images = (): Promise<readonly string[]> => listed('images');

  async function runs(name: string, state?: string): Promise<void> {
    const service = () => first.docker.engine.json<{ UpdateStatus?: { State: string } }>('GET', '/services/web');
    await expect.poll(async () => (await service()).UpdateStatus?.State, POLL).toBe(state);
    await expect.poll(() => listed('containers'), POLL).toEqual(nodes.map(() => name));
  }

  async function deploy(name: string, image: string): Promise<void> {
    await first.docker.ok(words(`service update -d --force --no-resolve-image --image ${image} web`));
    await runs(name, 'completed');
  }

  async function onAll(command: string): Promise<void> {
    await Promise.all(nodes.map(({ local }) => local.ok(words(command))));
  }

  it('removes old versions, but nothing that a person has pulled, tagged or built on', async () => {
    await onAll(`pull ${await publish('early')}`);
    const brisk = '--update-parallelism 0 --update-monitor 1ms --rollback-parallelism 0 --rollback-monitor 1ms';
    await first.docker.ok(words(`${CREATE} --mode global ${brisk} --name web ${app}:early sleep 3600`));
    await runs('early');
    for (const name of ['tagged', 'base', 'pushed']) {
      await build(name, `${name}:1`);
      const push = `image push ${name}:1 --node classic,containerd,old --engine unix://${stock.socketPath}`;
      await expect.poll(() => first.ctl(push), POLL).toMatch(/(: (received|has it).*){3}/s);
    }
    await onAll('tag tagged:1 mine:1');
    await onAll('create --name work base:1 true');
    await Promise.all(nodes.map(({ local }) => local.ok(['commit', '-c', 'LABEL name=built', 'work', 'built:1'])));
    await onAll('rm work');
    // The first loses its tag to the second, which gets another. The rest come by digest.
    for (const name of ['v1', 'v2']) {
      await publish(name, 'latest');
      await deploy(name, app);
    }
    await builder.ok(words(`tag ${app} ${app}:again`));
    await builder.ok(words(`push ${app}:again`));
    await deploy('v2', `${app}:again`);
    for (const name of ['v3', 'v4', 'v5']) await deploy(name, await publish(name));
    await expect.poll(() => first.ctl('node prune classic'), POLL).toContain('kept 4 images pulled or used');

    await first.ctl('cluster hold');
    await first.ctl('cluster update --keep-images 1s');
    await first.docker.ok(words('swarm update --task-history-limit 9'));
    await nodes[1].restartWith();
    await expect
      .poll(() => nodes[2].ctl('node prune --dry-run'), POLL)
      .toMatch(/(would remove 4 images .*pushed:1 .*){3}stock: skipped: it runs stock Docker/s);
    expect(await images()).toEqual(nodes.map(() => 'base built early pushed tagged v1 v2 v3 v4 v5'));
    await first.ctl('cluster release');
    await expect.poll(images, POLL).toEqual(nodes.map(() => 'base built early tagged v4 v5'));
  }, 400_000);

  it('removes the others by order, unless a container has them, and rolls back without the registry', async () => {
    await onAll(`create ${app}:early true`);
    expect(await first.ctl('node prune classic containerd old --foreign')).not.toContain('swarmctl:');
    expect(await images()).toEqual(nodes.map(() => 'early v4 v5'));
    await registry.kill();
    await first.docker.ok(words('service rollback -d web'));
    await runs('v4', 'rollback_completed');
  });

  it('gets no new tasks while its disk is full', async () => {
    await disk.fill(100 * 2 ** 20);
    await expect
      .poll(() => first.ctl('cluster doctor --verbose'), POLL)
      .toMatch(/node classic gets no new tasks.*disk full: \d+ MiB free/s);
    await first.docker.ok(words(`${CREATE} --name new --replicas 3 --replicas-max-per-node 1 ${app}:early sleep 3600`));
    const places = async () =>
      (await tasksOf(first.docker, 'new')).map(({ Node, Error }) => Node || /disk full/.exec(Error)?.[0] || '').sort();
    await expect.poll(places, POLL).toEqual(['containerd', 'disk full', 'old']);
    disk.free();
    await converged(first.docker, 'new', 3, SLOW);
  });

  describe('in a prune', () => {
    const BUILT = 'swarmkit.invalid/db';
    const SPARED = `${BUILT}:1 ${BUILT}:2`;
    const nameOf = ({ dockerd }: EngineNode): string => dockerd.program.name;
    const at = ({ swarmd }: EngineNode): DockerCli => lab.cli(installedClis().at(-1)?.path ?? '', swarmd);
    const volumesOf = ({ local }: EngineNode) => local.lines(words('volume ls --quiet'));
    const builtOf = async ({ local }: EngineNode) =>
      (await local.lines(words(`images --format {{.Repository}}:{{.Tag}} ${BUILT}`))).toSorted().join(' ');

    /** A volume with 1,000 bytes, and an image that no service names. */
    async function litter({ local, dockerd }: EngineNode, volume = 'junk'): Promise<void> {
      await local.ok(words(`volume create ${volume}`));
      writeFileSync(`${dockerd.directory}/data/volumes/${volume}/_data/file`, Buffer.alloc(1_000));
      await local.ok(['import', '-c', 'LABEL name=junk', await busyboxTar(), `${BUILT}:junk`]);
    }

    // The node with the old engine is a worker. Each node has a recorded volume that no container holds.
    beforeAll(async () => {
      await first.ctl('cluster update --keep-images forever');
      await first.docker.ok(words('node demote old'));
      const tar = await busyboxTar();
      const prepare = async (node: EngineNode): Promise<void> => {
        const name = nameOf(node);
        for (const tag of ['1', '2'])
          await node.local.ok(['import', '-c', `LABEL name=${tag}`, tar, `${BUILT}:${tag}`]);
        // The classic store keeps only the last name of an image that is in use.
        await node.local.ok(words(`tag ${BUILT}:2 z.invalid/db:2`));
        const place = `--constraint node.hostname==${name} -l com.swarmkit.data=stay --mount src=of-${name},dst=/d`;
        const create = 'service create -d --no-resolve-image --stop-signal KILL';
        await first.docker.ok(words(`${create} ${place} --name db-${name} ${BUILT}:1 sleep 3600`));
        await converged(first.docker, `db-${name}`, 1, SLOW);
        await first.docker.ok(words(`service update -d --no-resolve-image --replicas 0 --image ${BUILT}:2 db-${name}`));
        const users = () => node.local.lines(words(`ps -aq -f volume=of-${name}`));
        await waitFor('no container', async () => (await users()).length === 0, SLOW);
      };
      await Promise.all(nodes.map(prepare));
    }, 200_000);

    it('by swarmctl takes no volume, and no image that a service or its rollback needs', async () => {
      await litter(first);
      await first.ctl('cluster update --keep-images 1s');
      await expect.poll(() => first.ctl('node prune classic --foreign').then(() => builtOf(first)), POLL).toBe(SPARED);
      await first.ctl('cluster update --keep-images forever');
      expect(await volumesOf(first)).toEqual(['junk', 'of-classic']);
    });

    it.for([0, 1, 2])('spares what the swarm needs, and tells what the engine has removed (node %d)', async (index) => {
      const node = nodes[index] as EngineNode;
      const prune = `volume prune --force${node === nodes[2] ? '' : ' --all'}`;
      await litter(node);
      await node.local.ok(words('volume create --label keep kept'));
      expect(await at(node).ok(words(`${prune} --filter label!=keep`))).toMatch(/^Deleted Volumes:\njunk\n\n.* 1kB/);
      expect((await at(node).run(words(`${prune} --filter wrong=1`))).stderr).toMatch(/invalid filter 'wrong'/i);
      await node.docker.engine.json('POST', '/v1.41/volumes/prune');
      const pruned = await at(node).ok(words('system prune --all --volumes --force'));
      expect(pruned.match(/untagged: swarmkit\S+:\w+\n/g)).toEqual([`untagged: ${BUILT}:junk\n`]);
      expect([await volumesOf(node), await builtOf(node)]).toEqual([[`of-${nameOf(node)}`], SPARED]);
      expect(await node.local.ok(words('ps --all'))).not.toContain('prune');
    });

    it('frees a disk that has no room for a container', async () => {
      await litter(first);
      const whenFull = async (command: string): Promise<string> => {
        await disk.fill();
        return at(first)
          .ok(words(command))
          .finally(() => disk.free());
      };
      expect(await whenFull('volume prune --all --force')).toMatch(/^Deleted Volumes:\njunk\n\n.* 1kB/);
      await first.local.ok(['import', '-c', 'LABEL name=next', await busyboxTar(), `${BUILT}:junk`]);
      expect(await whenFull('image prune --all --force --filter label=name=junk')).toMatch(/^Deleted Images:\ndeleted/);
      expect([await volumesOf(first), await builtOf(first)]).toEqual([['of-classic'], `${SPARED} ${BUILT}:junk`]);
      expect(first.swarmd.program.output.match(/removes the rest one by one/g)).toHaveLength(2);
    });

    it('lets a move finish, and then takes its source', async () => {
      await first.docker.ok(words('service update -d --constraint-rm node.hostname==containerd db-containerd'));
      const prune = ({ docker }: EngineNode) => docker.engine.json('POST', '/v1.41/volumes/prune');
      const move = { isOver: false };
      const moving = first.ctl('data move of-containerd --to classic').finally(() => (move.isOver = true));
      while (!move.isOver) expect(await prune(first)).toMatchObject({ VolumesDeleted: [] });
      expect(await moving).toContain('of-containerd is on classic');
      await expect.poll(() => prune(nodes[1]), POLL).toMatchObject({ VolumesDeleted: ['of-containerd'] });
    });

    it('lists sizes, and says when a volume or the image of a service is gone all the same', async () => {
      writeFileSync(`${nodes[2].dockerd.directory}/data/volumes/of-old/_data/rows`, Buffer.alloc(2_048));
      await first.docker.ok(words('volume rm of-classic'));
      await expect
        .poll(() => first.ctl('data ls'), POLL)
        .toMatch(/classic +missing .* unknown .*old +ready +db-old +2 KiB +no job/s);
      await first.local.ok(words(`rmi ${BUILT}:2`));
      expect(await first.ctl('cluster doctor --verbose')).not.toContain(BUILT);
      await nodes[1].local.ok(words(`rmi ${BUILT}:2`));
      await expect
        .poll(() => nodes[1].ctl('cluster doctor --verbose'), POLL)
        .toMatch(/db-old cannot start on another node.*db:2/s);
    });

    it('goes by what the node knows without a quorum, and after a crash', async () => {
      const worker = nodes[2];
      await litter(worker);
      await worker.local.ok(
        words(`create --name swarmkit-prune-1 -l com.swarmkit.prune=${BUILT}:lost ${BUILT}:1 true`),
      );
      await worker.swarmd.stop();
      await worker.swarmd.start();
      await expect.poll(() => worker.local.ok(words('ps --all')), POLL).not.toContain('prune');
      await nodes[1].swarmd.stop();
      const prune = (node: EngineNode) => at(node).ok(words('system prune --all --volumes --force'), SLOW);
      await Promise.all([prune(worker), first.docker.engine.json('POST', '/v1.41/volumes/prune')]);
      expect(await builtOf(worker)).toBe(`${SPARED} ${BUILT}:junk ${BUILT}:lost`);
      expect([await volumesOf(worker), await volumesOf(first)]).toEqual([['of-old'], ['of-containerd']]);
    });
  });
});
