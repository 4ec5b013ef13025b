// Volumes of two stacks may be bound to the same directory. Neither stack changes the other's files unnoticed.
import { describe, expect, it } from 'vitest';

import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import type { ComposeFile } from '../takeovers/project.js';
import { Repository } from '../takeovers/repository.js';
import { ComposeSwarm } from '../takeovers/swarm.js';

const DATA = '/srv/blog/data';

function fileOf({ service = 'app', image = 'app:1', source = './data', mount = {}, labels = {} } = {}): ComposeFile {
  const volumes = [{ type: 'bind', source, target: '/data', ...mount } as const];
  return { services: { [service]: { image, volumes, deploy: { labels } } }, volumes: {} };
}

const SHARING = fileOf({ labels: { 'com.swarmkit.data.shared': 'true' } });

/** Deploys the stack `blog` on the manager. */
async function start() {
  const swarm = await new ComposeSwarm().start();
  swarm.hasRegistry = true;
  const repository = new Repository(swarm);
  swarm.script = (task) => repository.scriptOf(task) ?? {};
  const run = async (line: string, expectedCode = 0): Promise<string> => {
    const { code, text } = await swarm.run(line);
    expect(code, text).toBe(expectedCode);
    return text.replaceAll(/\s+/g, ' ');
  };
  const line = (stack: string, file = fileOf(), directory = '/srv/blog') =>
    `stack deploy ${stack} --yes --file ${swarm.checkOut({ file, tracked: ['data/logo', 'data/img/a'] }, directory)}`;
  await run(line('blog'));
  return { swarm, run, line };
}

describe('a deployment into the folder of another stack', () => {
  it('is refused for a second copy, and each remedy works', async () => {
    const { run, line } = await start();
    expect(await run(line('staging'), 1)).toContain(`service blog_app writes to ${DATA}, and staging is a second copy`);
    expect(await run(line('staging', fileOf({ source: './staging' })))).not.toContain('blog_app');
    expect(await run(line('test', fileOf(), '/srv/test'))).not.toContain('blog_app');
    expect(await run(line('twin', SHARING))).not.toContain('blog_app');
    // Stacks that share the folder already keep deploying.
    expect(await run(line('twin'))).not.toContain('blog_app');
    expect(await run(line('blog'))).not.toContain('twin_app');
  });

  it.each([
    ['another service', fileOf({ service: 'worker' }), '/srv/blog'],
    ['a folder inside it', fileOf({ source: './data/img' }), '/srv/blog'],
    ['its absolute path', fileOf({ source: DATA }), '/srv/other'],
    ['a database server', fileOf({ service: 'db', image: 'postgres:17' }), '/srv/blog'],
  ])('is a loss for %s', async (_, file, directory) => {
    const { run, line } = await start();
    const refused = await run(line('other', file, directory), 1);
    expect(refused).toMatch(/other_\w+ would write to .* of stack blog/);
    await run(`${line('other', file, directory)} --lose ${printedIds(refused)}`);
    expect(await run(line('other', file, directory))).not.toContain('blog_app');
  });

  it('is a loss if the volume is left from an earlier deployment', async () => {
    const { run, line } = await start();
    await run('stack rm blog');
    await run(line('news'));
    expect(await run(line('blog'), 1)).toMatch(/blog_app would write to .* of stack news/);
  });

  it('is accepted for another program, such as a file manager', async () => {
    const { run, line } = await start();
    const manager = fileOf({ service: 'files', image: 'files:1', source: DATA });
    expect(await run(line('files', manager, '/srv/files'))).not.toContain('blog_app');
  });

  it("says nothing of a reader, or of the engine's socket", async () => {
    const { run, line } = await start();
    expect(await run(line('reader', fileOf({ mount: { read_only: true } })))).not.toContain('blog_app');
    const socket = fileOf({ source: '/var/run/docker.sock', mount: { bind: { create_host_path: true } } });
    await run(line('one', socket));
    expect(await run(line('two', socket))).not.toContain('one_app');
  });
});

describe('a restore of a folder that two stacks share', () => {
  it('is refused, and so is its undoing, until the other stack is removed', async () => {
    const { swarm, run, line } = await start();
    swarm.shell.files.set('/keys', 'RESTIC_PASSWORD=a');
    await run('secret create blog-restic --file /keys');
    await run('data backup blog_folder.data --schedule @yearly --test-schedule off --secret blog-restic');
    await run('data backup blog_folder.data');
    await run('data restore blog_folder.data --yes');
    await run(line('twin', SHARING));
    swarm.files('m1', DATA)?.push('row of twin');
    for (const flags of ['--yes', '--undo --yes']) {
      const said = await run(`data restore blog_folder.data ${flags} --timeout 1m`, 1);
      expect(said).toContain(`service twin_app mounts ${DATA} on m1`);
    }
    expect(swarm.files('m1', DATA)).toContain('row of twin');
    await run('stack rm twin');
    await run('data restore blog_folder.data --yes');
    expect(swarm.files('m1', DATA)).not.toContain('row of twin');
  });
});

describe('a directory that another stack has taken after a move', () => {
  async function startBoth() {
    const started = await start();
    const { swarm, run, line } = started;
    await run('data move blog_folder.data --to w2');
    const refused = await run(line('staging'), 1);
    expect(refused).toContain(`${DATA} on m1 is outdated`);
    await run(`${line('staging')} --lose ${printedIds(refused)}`);
    swarm.files('m1', DATA)?.push('row of staging');
    return started;
  }

  it('is not replaced on the way back to Compose', async () => {
    const { swarm, run } = await startBoth();
    const said = await run('stack rm --to-compose blog --yes', 1);
    expect(said).toContain(`nothing was removed: service staging_app mounts ${DATA} on m1`);
    expect(said).toContain('swarmctl data move staging_folder.data --to NODE');
    expect(swarm.files('m1', DATA)).toContain('row of staging');
    await run('data move staging_folder.data --to w3');
    await run('stack rm --to-compose blog --yes');
    expect(swarm.files('w3', 'staging_folder.data')).toContain('row of staging');
  });

  it.each(['data move blog_folder.data --to m1 --replace', 'data prune --yes', 'stack rm blog --volumes --yes'])(
    'keeps its files in %s',
    async (command) => {
      const { swarm, run } = await startBoth();
      await run(command);
      expect(swarm.files('m1', DATA)).toContain('row of staging');
      expect(swarm.files('m1', 'staging_folder.data')).toBe(swarm.files('m1', DATA));
    },
  );
});
