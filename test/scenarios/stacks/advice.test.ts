// A remedy is offered only where it can help.
import { describe, expect, it } from 'vitest';

import type { ComposeFile } from '../takeovers/project.js';
import { ComposeSwarm, NODES } from '../takeovers/swarm.js';

async function start() {
  const swarm = await new ComposeSwarm().start();
  swarm.hasRegistry = true;
  const run = async (line: string) => (await swarm.run(line)).text.replaceAll(/\s+/g, ' ');
  const deploy = (file: ComposeFile, stack = 'shop', flags = '--yes') =>
    run(
      `stack deploy ${stack} ${flags} --file ${swarm.checkOut({ file, tracked: ['uploads/logo'] }, `/srv/${stack}`)}`,
    );
  return { swarm, run, deploy };
}

describe('the hint about a renamed stack', () => {
  const keeping = (image: string, source: string) => ({
    image,
    volumes: [{ type: 'volume', source, target: '/data' } as const],
  });

  it('is not given to a project that only has the same proxy', async () => {
    const { swarm, run, deploy } = await start();
    const proxy = keeping('caddy:2', 'certs');
    const blog = { services: { proxy, blog: { image: 'blog:1' } }, volumes: { certs: {} } };
    const wiki = { services: { proxy, wiki: keeping('wiki:1', 'pages') }, volumes: { certs: {}, pages: {} } };
    await deploy(blog, 'blog');
    for (const node of NODES) swarm.files(node, 'blog_certs')?.push('certificate');
    await run('stack rm blog');
    expect(await deploy(wiki, 'wiki', '--plan')).not.toContain('was renamed');
    expect(await deploy(blog, 'news', '--plan')).toContain('if blog was renamed');
  });
});

describe('a refused rollback', () => {
  const web = { image: 'web:1', ports: [{ target: 80, published: '8080' }] };

  it('names --prune if a service that the revision lacks is in the way', async () => {
    const { swarm, run, deploy } = await start();
    await deploy({ services: { web }, volumes: {} });
    await swarm.cluster.step(60_000);
    await deploy({ services: { front: web }, volumes: {} }, 'shop', '--yes --prune');
    expect(await run('stack rollback shop --yes')).toMatch(
      /port '8080' .*: add --prune, which removes shop_front first/,
    );
    await swarm.succeed('stack rollback shop --yes --prune');
  });

  it('names it once if that service writes to the same volume', async () => {
    const { swarm, run, deploy } = await start();
    const db = { image: 'postgres:17', volumes: [{ type: 'volume', source: 'pg', target: '/pg' } as const] };
    await deploy({ services: { db }, volumes: { pg: {} } });
    await swarm.cluster.step(60_000);
    await deploy({ services: { postgres: db }, volumes: { pg: {} } }, 'shop', '--yes --prune');
    expect((await run('stack rollback shop --yes')).match(/--prune/g)).toHaveLength(1);
  });

  it('does not name it if another stack is in the way', async () => {
    const { swarm, run, deploy } = await start();
    await deploy({ services: { web }, volumes: {} });
    await swarm.cluster.step(60_000);
    await deploy({ services: { front: { image: 'web:1' } }, volumes: {} }, 'shop', '--yes --prune');
    await deploy({ services: { web }, volumes: {} }, 'blog');
    const said = await run('stack rollback shop --yes');
    expect(said).toContain("port '8080'");
    expect(said).not.toContain('--prune');
  });
});

describe('a folder that is gone from its node', () => {
  const PATH = '/srv/shop/uploads';
  const NO_SOURCE = { prepareError: `invalid mount config for type "bind": bind source path does not exist: ${PATH}` };
  const NO_DEVICE = {
    startError: `failed to mount local volume: mount ${PATH}:/var/lib/docker/volumes/v/_data, flags: 0x1000: no such file or directory`,
  };
  const uploads = (read_only: boolean) =>
    ({ type: 'bind', source: './uploads', target: '/uploads', read_only }) as const;
  const file = (image: string, isReadOnly: boolean): ComposeFile => ({
    services: {
      web: { image, volumes: [uploads(isReadOnly)], deploy: { update_config: { failure_action: 'pause' } } },
    },
    volumes: {},
  });

  it.each([
    ['a bind mount', true, NO_SOURCE],
    ['a volume', false, NO_DEVICE],
  ])('gets no advice to roll back to a version that needs it too, as %s', async (_, isReadOnly, script) => {
    const { swarm, run, deploy } = await start();
    await deploy(file('web:1', isReadOnly));
    await swarm.cluster.step(60_000);
    swarm.script = () => script;
    const said = [await deploy(file('web:2', isReadOnly))];
    for (const command of ['service ls', 'service update shop_web --force --detach']) {
      await run(command);
      await swarm.cluster.step(120_000);
      said.push(await run('cluster doctor'));
    }
    for (const text of said) {
      expect(text).toContain(`put ${PATH} back`);
      expect(text).not.toContain('rollback');
    }
  });

  it('is what the doctor asks for after a restart of the first version', async () => {
    const { swarm, run, deploy } = await start();
    await deploy(file('web:1', false));
    await swarm.cluster.step(60_000);
    swarm.script = () => NO_DEVICE;
    await run('stack restart shop --detach');
    await swarm.cluster.step(120_000);
    expect(await run('cluster doctor')).toContain(`put ${PATH} back`);
  });

  it('gets that advice if the earlier version did not mount it', async () => {
    const { swarm, deploy } = await start();
    await deploy({ services: { web: { image: 'web:1' } }, volumes: {} });
    await swarm.cluster.step(60_000);
    swarm.script = () => NO_SOURCE;
    expect(await deploy(file('web:1', true))).toContain('swarmctl stack rollback shop');
  });
});
