import { describe, expect, it } from 'vitest';

import type { FakeEngine } from '../../engines/fake-engine.test-helper.js';
import type { HostConfig } from '../../model/index.js';
import type { CreateBody } from '../types.js';
import { ClusterWorld, KNOWN_DEAD_MS, NEVER } from '../cluster-world.test-helper.js';
import { ORIGIN_LABEL } from './origin.js';

const RETRY_MS = 5 * 60_000;

describe('when an engine dies', () => {
  it('its containers start elsewhere, and the old ones are removed when it returns', async () => {
    await using world = await ClusterWorld.begin();
    for (const fake of world.fakes.values()) fake.networks.add('backend');
    world.lead();
    await world.clock.advance(10_000);
    const home = await world.run('web', {
      HostConfig: { NetworkMode: 'backend', Memory: 64, CpuShares: 1 },
      NetworkingConfig: { EndpointsConfig: { backend: { Aliases: ['shop'] } } },
    });
    const before = world.cluster.container('web');
    world.fake(home).stop();
    await world.clock.advance(KNOWN_DEAD_MS);
    const after = world.cluster.container('web');
    expect(after?.engine.view.name).not.toBe(home);
    expect(after?.it.swarmId).toBe(before?.it.swarmId);
    expect(after?.it.details.HostConfig).toMatchObject({ NetworkMode: 'backend', Memory: 64, CpuShares: 512 });
    expect(after?.it.details.NetworkSettings.Networks?.['backend']?.['Aliases']).toEqual(['shop']);
    expect(world.running).toEqual([`${after?.engine.view.name}/web`]);
    expect([...world.cluster.containers()].map(({ it }) => it.id)).toEqual([after?.it.id]);
    world.fake(home).start();
    await world.clock.advance(KNOWN_DEAD_MS);
    expect([...world.fake(home).containers.all.values()]).toEqual([]);
    expect(world.running).toEqual([`${after?.engine.view.name}/web`]);
  });

  it('containers without the policy stay, and so do containers that depend on them', async () => {
    await using world = await ClusterWorld.begin();
    world.lead();
    const home = await world.run('app');
    const there = [`constraint:node==${home}`];
    await world.create('db', { Env: there });
    world.fake(home).containers.start('db');
    await world.run('web', { Env: there, HostConfig: { Links: ['db:db'] } });
    world.fake(home).stop();
    await world.clock.advance(KNOWN_DEAD_MS);
    expect(world.running.map((at) => at.split('/')[1])).toEqual(['app']);
  });

  it('linked containers move together', async () => {
    await using world = await ClusterWorld.begin();
    world.lead();
    const home = await world.run('db');
    await world.run('web', { HostConfig: { Links: ['db:data'], VolumesFrom: ['db'] } });
    expect(world.find('web').engine).toBe(home);
    world.fake(home).stop();
    await world.clock.advance(KNOWN_DEAD_MS);
    const [web, db] = [world.find('web'), world.find('db')];
    expect(web.engine).toBe(db.engine);
    expect(web.engine).not.toBe(home);
    expect(world.cluster.container('web')?.it.details.HostConfig).toMatchObject({
      Links: ['db:data'],
      VolumesFrom: ['db'],
    });
    expect(world.running).toHaveLength(2);
  });

  it('a container that fits nowhere is retried until there is capacity', async () => {
    await using world = await ClusterWorld.begin({ engines: { n1: {}, n2: {} } });
    world.lead();
    const home = await world.run('web', { HostConfig: { PortBindings: { '80/tcp': [{ HostPort: '80' }] } } });
    const other = home === 'n1' ? 'n2' : 'n1';
    const blocking = world.fake(other).containers.run('blocking', {
      Image: 'busybox',
      HostConfig: { PortBindings: { '80/tcp': [{ HostPort: '80' }] } },
    });
    world.fake(home).stop();
    await world.clock.advance(KNOWN_DEAD_MS);
    expect(world.running).toEqual([`${other}/blocking`]);
    world.fake(other).containers.remove(blocking, true);
    await world.clock.advance(RETRY_MS);
    expect(world.running).toEqual([`${other}/web`]);
  });

  it('a container that fits nowhere is started in its old place when the engine returns', async () => {
    await using world = await ClusterWorld.begin({ engines: { n1: {} } });
    world.lead();
    await world.run('web');
    world.fake('n1').stop();
    await world.clock.advance(KNOWN_DEAD_MS);
    world.fake('n1').start();
    await world.clock.advance(KNOWN_DEAD_MS);
    expect(world.running).toEqual(['n1/web']);
  });

  it('another manager completes a move that the first one began', async () => {
    await using world = await ClusterWorld.begin();
    const stop = world.lead();
    const home = await world.run('web');
    const crash = Promise.withResolvers<void>();
    for (const fake of world.fakes.values()) fake.routes.set('POST /containers/*/start', () => crash.promise);
    world.fake(home).stop();
    await world.clock.advance(KNOWN_DEAD_MS);
    expect(world.running).toEqual([]);
    const stopped = stop();
    crash.reject(new Error('the manager ends'));
    await stopped;
    for (const fake of world.fakes.values()) {
      fake.routes.set('POST /containers/*/start', ({ parts: [id = ''] }) => fake.containers.start(id));
    }
    await world.replaceManager(stop);
    await world.clock.advance(1_000);
    expect(world.running).toEqual([`${world.find('web').engine}/web`]);
    world.fake(home).start();
    await world.clock.advance(KNOWN_DEAD_MS);
    expect(world.running).toHaveLength(1);
  });
});

it('an engine removed from discovery keeps its containers until it is dead', async () => {
  await using world = await ClusterWorld.begin();
  world.lead();
  const home = await world.run('web');
  const others = ['n1', 'n2', 'n3'].filter((name) => name !== home);
  world.discover(...others);
  await world.clock.advance(RETRY_MS);
  expect(world.running).toEqual([`${home}/web`]);
  world.discover('n1', 'n2', 'n3');
  await world.clock.advance(1_000);
  world.fake(home).stop();
  world.discover(...others);
  await world.clock.advance(RETRY_MS);
  expect(world.running).toEqual([`${world.find('web').engine}/web`]);
  expect(others).toContain(world.find('web').engine);
});

it('a running container is never removed because somebody copied its swarm id', async () => {
  await using world = await ClusterWorld.begin();
  const stop = world.lead();
  const home = await world.run('web');
  const other = home === 'n1' ? 'n2' : 'n1';
  const labels = world.cluster.container('web')?.it.details.Config.Labels ?? {};
  world.fake(other).images.add('copy', labels);
  world.fake(other).containers.run('from-copy', { Image: 'copy' });
  world.fake(other).containers.run('by-hand', { Image: 'busybox', Labels: labels });
  await world.clock.settle();
  await world.replaceManager(stop);
  world.fake(home).events.breakStreams();
  await world.clock.advance(RETRY_MS);
  expect(world.running).toEqual([`${home}/web`, `${other}/by-hand`, `${other}/from-copy`].toSorted());
});

it('a container from an image of a rescheduled container is not started by itself', async () => {
  await using world = await ClusterWorld.begin();
  world.lead();
  const home = await world.run('web');
  world.fake(home).stop();
  await world.clock.advance(KNOWN_DEAD_MS);
  const labels = world.cluster.container('web')?.it.details.Config.Labels ?? {};
  expect(Object.keys(labels)).toContain(ORIGIN_LABEL);
  for (const fake of world.fakes.values()) fake.images.add('copy', labels);
  await world.create('only-created', { Image: 'copy' });
  await world.clock.advance(RETRY_MS);
  expect(world.running).toEqual([`${world.find('web').engine}/web`]);
  expect(world.cluster.container('only-created')?.it.details.State.Status).toBe('created');
});

describe('an engine that is drained', () => {
  it('gives its containers to others and gets no new ones', async () => {
    await using world = await ClusterWorld.begin();
    const home = await world.run('web');
    await world.create('fixed', { Env: [`constraint:node==${home}`] });
    const drained = await world.wait(world.cluster.drain(home, NEVER));
    expect(drained).toEqual({
      moved: ['web'],
      stayed: [{ name: 'fixed', reason: 'its reschedule policy is not on-node-failure' }],
    });
    expect(world.find('web').engine).not.toBe(home);
    expect(world.running).toEqual([`${world.find('web').engine}/web`]);
    expect([...world.fake(home).containers.all.values()].map(({ name }) => name)).toEqual(['fixed']);
    for (let at = 0; at < 6; at++) expect(await world.run(`new${at}`)).not.toBe(home);
  });

  it('keeps a container that no other one can start', async () => {
    await using world = await ClusterWorld.begin({ engines: { n1: {}, n2: {} } });
    const home = await world.run('web');
    const other = world.fake(home === 'n1' ? 'n2' : 'n1');
    other.routes.set('POST /containers/*/start', () => {
      throw new Error('broken');
    });
    const { stayed } = await world.wait(world.cluster.drain(home, NEVER));
    expect(stayed).toEqual([{ name: 'web', reason: 'broken' }]);
    expect(world.running).toEqual([`${home}/web`]);
    expect([...other.containers.all.values()]).toEqual([]);
  });
});

describe.each(['drained', 'dead'])('a container of a %s engine', (fate) => {
  const NFS = { Driver: 'local', Options: { type: 'nfs', o: 'addr=nas', device: ':/data' } };
  const DIGEST = `app@sha256:${'d'.repeat(64)}`;
  const AT_HOME = ['constraint:node==~n1'];

  /** Runs `web` on n1, and takes that engine away. */
  async function afterLoss(body: Partial<CreateBody>, prepare: (home: FakeEngine, other: FakeEngine) => void) {
    await using world = await ClusterWorld.begin({ engines: { n1: {}, n2: {} } });
    const [home, other] = [world.fake('n1'), world.fake('n2')];
    prepare(home, other);
    world.lead();
    for (const engine of world.engines.active)
      await world.wait(Promise.all([engine.refresh('images'), engine.refresh('volumes')]));
    expect(await world.run('web', { ...body, Env: AT_HOME })).toBe('n1');
    const drained = fate === 'drained' ? await world.wait(world.cluster.drain('n1', NEVER)) : home.stop();
    await world.clock.advance(KNOWN_DEAD_MS);
    const [copy] = other.containers.all.values();
    home.start();
    await world.clock.advance(KNOWN_DEAD_MS);
    expect(world.running).toEqual([copy === undefined ? 'n1/web' : 'n2/web']);
    return { copy, stayed: drained?.stayed.map(({ reason }) => reason) };
  }
  const stays = (reason: string) => ({
    copy: undefined,
    stayed: fate === 'drained' ? [expect.stringContaining(reason)] : undefined,
  });
  const put = ({ volumes }: FakeEngine, fields: object) =>
    volumes.all.set('data', { ...volumes.add('data'), ...fields });

  it.each<[string, Partial<CreateBody>, object, object | undefined, string]>([
    ['local', { HostConfig: { Binds: ['data:/db'] } }, {}, {}, 'its volume at /db would stay behind'],
    ['anonymous', { Volumes: { '/db': {} } }, {}, undefined, 'its volume at /db would stay behind'],
    ['a folder of the host', { HostConfig: { Binds: ['/srv/db:/db'] } }, {}, {}, 'writes to /srv/db would stay behind'],
    ['shared but not set up there', { HostConfig: { Binds: ['data:/db'] } }, NFS, undefined, 'the same volume data'],
    ['shared but local there', { HostConfig: { Binds: ['data:/db'] } }, NFS, {}, 'the same volume data'],
  ])('stays if its volume is %s', async (_, body, here, there, reason) => {
    const prepare = (home: FakeEngine, other: FakeEngine) => void [put(home, here), there && put(other, there)];
    expect(await afterLoss(body, prepare)).toEqual(stays(reason));
  });

  const described = { Source: 'data', Target: '/db', VolumeOptions: { DriverConfig: { Options: NFS.Options } } };
  it.each<[string, HostConfig, object, object | undefined]>([
    ['a share that both engines have', { Binds: ['data:/db'] }, NFS, NFS],
    ['a share that its mount describes', { Mounts: [described] }, NFS, undefined],
    ["a plugin's volume", { Binds: ['data:/db'], VolumeDriver: 'ebs' }, { Driver: 'ebs' }, undefined],
    ['a volume in memory', { Binds: ['data:/db'] }, { Options: { type: 'tmpfs' } }, undefined],
    ['a folder that it only reads', { Binds: ['/srv/conf:/conf:ro'] }, {}, undefined],
    ["the engine's socket", { Binds: ['/var/run/docker.sock:/var/run/docker.sock'] }, {}, undefined],
    ['the time zone', { Binds: ['/etc/localtime:/etc/localtime'] }, {}, undefined],
  ])('moves with %s', async (_, HostConfig, here, there) => {
    const prepare = (home: FakeEngine, other: FakeEngine) => void [put(home, here), there && put(other, there)];
    expect((await afterLoss({ HostConfig }, prepare)).copy).toBeDefined();
  });

  it('stays if its image is in no registry, and the tag means another one elsewhere', async () => {
    const prepare = (...both: FakeEngine[]) => both.forEach(({ images }) => images.add('app'));
    expect(await afterLoss({ Image: 'app' }, prepare)).toEqual(stays('no other engine has the same one'));
  });

  it.each([
    ['the tag, if the registry still has it there', 'app', true],
    ['the digest, if the tag has moved in the registry', DIGEST, false],
  ])('gets its own image by %s', async (_, Image, isUnmoved) => {
    const { copy } = await afterLoss({ Image: 'app' }, (home, other) => {
      home.images.get(home.images.add('app')).digests.add(DIGEST);
      other.routes.set('POST /images/create', ({ query }) => {
        const isByTag = query.get('tag') === 'latest';
        const { digests } = other.images.get(other.images.add(isByTag ? 'app' : 'untagged'));
        if (isUnmoved || !isByTag) digests.add(DIGEST);
        return [];
      });
    });
    expect(copy?.config.Image).toBe(Image);
  });
});
