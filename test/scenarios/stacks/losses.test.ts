// The refusals of the commands that give files up. Other tests accept these losses without looking.
import { assert, describe, expect, it } from 'vitest';

import { Data, withLabels } from '../../../src/api/index.js';
import { errorText, NEVER } from '../../../src/base/index.js';
import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { BACKUP_FAILURES } from '../../../src/features/backups/model/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { LOSE_LABEL } from '../../../src/specs/losses.js';
import { ComposeSwarm } from '../takeovers/swarm.js';

const CALL = { signal: NEVER };

/** With this flag, a test's command runs only once. */
const STALE = '--lose shop_kv@000000';

const KV = { image: 'kv:1', restart: 'always', volumes: [{ type: 'volume' as const, source: 'kv', target: '/kv' }] };

/** The volume `shop_kv` has a row on w2. */
async function start() {
  const swarm = await new ComposeSwarm().start(['m1', 'w2', 'w3']);
  const file = swarm.checkOut({ file: { services: { kv: KV }, volumes: { kv: {} } }, tracked: [] });
  await swarm.succeed(`data assign shop_kv --node w2 --yes ${STALE}`);
  await swarm.succeed(`stack deploy shop --yes --file ${file}`);
  swarm.files('w2', 'shop_kv')?.push('row');
  const refusalOf = (call: Promise<unknown>) => swarm.cluster.wait(call.then(() => '', errorText));
  return { swarm, refusalOf, nodeId: (name: string) => swarm.machine(name).nodeId };
}

describe('data assign', () => {
  it('to a node without the files is refused by the leader too, and its id fits once', async () => {
    const { swarm, refusalOf, nodeId } = await start();
    const { code, text } = await swarm.run(`data assign shop_kv --node w3 --yes ${STALE}`);
    expect([code, text]).toEqual([1, expect.stringMatching(/swarmctl data move shop_kv --to w3[^]*--lose shop_kv@/)]);
    const data = createClient(Data, swarm.cluster.network.host(swarm.cluster.manager.host).dialSocket(CONTROL_SOCKET));
    const refusal = await refusalOf(data.assignData({ volumes: ['shop_kv'], nodeId: nodeId('w3') }, CALL));
    expect(printedIds(refusal)).toBe(printedIds(text));

    const accepted = `data assign shop_kv --node w3 --yes --lose ${printedIds(text)}`;
    await swarm.succeed(accepted);
    await swarm.cluster.step(10_000);
    await swarm.succeed('data assign shop_kv --node w2 --yes');
    await swarm.cluster.step(10_000);
    expect((await swarm.run(accepted)).code).toBe(1);
  });

  it('needs no name for the same files on a machine that has joined again', async () => {
    const { swarm } = await start();
    const machine = swarm.machine('w2');
    await swarm.cluster.step(10_000);
    swarm.cluster.crash(machine, 'machine');
    await swarm.succeed('node rm w2 --force');
    machine.wipe();
    swarm.cluster.start(machine);
    await swarm.cluster.step(10_000);
    await swarm.succeed(`data assign shop_kv --node w2 --yes ${STALE}`);
  });

  it('does not advise itself as the way back, if a node without the files has taken the name', async () => {
    const { swarm } = await start();
    const machine = swarm.machine('w2');
    await swarm.cluster.step(10_000);
    swarm.cluster.crash(machine, 'machine');
    await swarm.succeed('node rm w2 --force');
    machine.wipe();
    machine.executor.localVolumes.volumes.delete('shop_kv');
    swarm.cluster.start(machine);
    await swarm.cluster.step(10_000);
    const { text } = await swarm.run(`data assign shop_kv --node w2 --yes ${STALE}`);
    expect(text).toMatch(/when the earlier w2 has joined again:\s+swarmctl data assign shop_kv --node NODE/);
  });

  it('needs no name to leave a node on which no task has created the volume, even if that is lost', async () => {
    const { swarm } = await start();
    await swarm.succeed('service scale shop_kv=0');
    await swarm.succeed('data assign shop_kv --node w3 --yes');
    swarm.cluster.crash(swarm.machine('w3'), 'machine');
    await swarm.cluster.step(60_000);
    await swarm.succeed(`data assign shop_kv --node w2 --yes ${STALE}`);
  });

  it('keeps the source of an earlier move contained for as long as the copy that it has left exists', async () => {
    const { swarm } = await start();
    await swarm.succeed('data move shop_kv --to w3');
    await swarm.succeed('data assign shop_kv --node m1 --yes');
    await swarm.cluster.step(10_000);
    const standings = async () => {
      const copies = JSON.parse(await swarm.succeed('data ls --old --json')) as Record<string, string>[];
      return copies.map(({ hostname, content }) => `${hostname}: ${content}`);
    };
    expect(await standings()).toContain('w2: outdated, moved to shop_kv on w3');
    await swarm.succeed('data prune shop_kv --node w3 --yes');
    expect(await swarm.succeed('data prune --yes')).toContain('keep shop_kv on w2');
    expect(swarm.files('w2', 'shop_kv')).toContain('row');
  });
});

describe('the removal of a node', () => {
  it('is refused while it has the files of a volume, and needs no name once they have moved', async () => {
    const { swarm } = await start();
    const { code, text } = await swarm.run(`node rm w2 --force ${STALE}`);
    expect([code, text]).toEqual([1, expect.stringMatching(/swarmctl data move shop_kv[^]*--lose shop_kv@/)]);
    await swarm.succeed('data move shop_kv --to w3');
    await swarm.succeed(`node rm w2 --force ${STALE}`);
  });

  it('needs no name for the stale ids of a machine that has joined again twice', async () => {
    const { swarm, nodeId } = await start();
    const machine = swarm.machine('w2');
    const staleIds: string[] = [];
    for (let count = 0; count < 2; count++) {
      await swarm.cluster.step(10_000);
      staleIds.push(nodeId('w2'));
      swarm.cluster.crash(machine, 'machine');
      machine.wipe();
      swarm.cluster.start(machine);
      await swarm.cluster.step(60_000);
    }
    await swarm.succeed(`data assign shop_kv --node ${nodeId('w2')} --yes ${STALE}`);
    for (const id of staleIds) await swarm.succeed(`node rm ${id} --force ${STALE}`);
  });

  it("needs no name for a removed stack's volume while that is empty", async () => {
    const { swarm } = await start();
    await swarm.succeed('stack rm shop');
    const files = swarm.files('w2', 'shop_kv') ?? [];
    files.length = 0;
    await swarm.succeed('data ls');
    files.push('row');
    expect((await swarm.run(`node rm w2 --force ${STALE}`)).code).toBe(1);
    files.length = 0;
    await swarm.cluster.step(10_000);
    await swarm.succeed(`node rm w2 --force ${STALE}`);
  });

  it("is refused to the docker command too, which names the loss in the node's label", async () => {
    const { swarm, refusalOf, nodeId } = await start();
    const control = swarm.cluster.control();
    const request = { nodeId: nodeId('w2'), force: true };
    const id = printedIds(await refusalOf(control.removeNode(request, CALL)));
    const node = swarm.cluster.view((tx) => tx.get('node', request.nodeId));
    assert(id !== undefined && node?.spec !== undefined);
    const spec = withLabels(node.spec, { [LOSE_LABEL]: id });
    await swarm.cluster.wait(control.updateNode({ nodeId: node.id, nodeVersion: node.meta?.version, spec }, CALL));
    expect(await refusalOf(control.removeNode(request, CALL))).toBe('');
  });
});

it('refuses another password for a repository once a backup has the present one', async () => {
  const { swarm } = await start();
  const withKeys = (command: string, repository: string, password: string) => {
    swarm.shell.files.set('/keys', `RESTIC_REPOSITORY=${repository}\nRESTIC_PASSWORD=${password}\n`);
    return swarm.run(`${command} --file /keys`);
  };
  const backUp = (secret: string, exitCode = 0) => {
    swarm.script = ({ jobIteration }) => (jobIteration === undefined ? {} : { runMs: 500, exitCode });
    return swarm.run(`data backup shop_kv --schedule @yearly --test-schedule off --secret ${secret}`);
  };
  await withKeys('secret create keys --label com.swarmkit.versions=3', '/a', 'mistyped');
  await backUp('keys', BACKUP_FAILURES.password.exitCode);
  expect(await withKeys('secret update keys', '/a', 'corrected')).toMatchObject({ code: 0 });
  expect(await backUp('keys')).toMatchObject({ code: 0 });
  expect((await withKeys('secret update keys', '/a', 'other')).text).toContain('RESTIC_PASSWORD@');
  await withKeys('secret create other', '/a', 'other');
  expect((await backUp('other')).text).toContain('RESTIC_PASSWORD@');
  expect(await withKeys('secret update keys', '/b', 'other')).toMatchObject({ code: 0 });
});

it("refuses a deployment whose restic.env has another password than the project's backups", async () => {
  const swarm = await new ComposeSwarm().start();
  swarm.script = ({ jobIteration }) => (jobIteration === undefined ? {} : { runMs: 500 });
  const labels = { 'com.swarmkit.backup': '@yearly', 'com.swarmkit.backup.test': 'off' };
  const project = { file: { services: { kv: KV }, volumes: { kv: { labels } } }, tracked: ['restic.env'] };
  const deploy = (password: string, flags = '') => {
    swarm.shell.files.set('/srv/shop/restic.env', `RESTIC_REPOSITORY=/a\nRESTIC_PASSWORD=${password}\n`);
    return swarm.run(`stack deploy shop --yes --file ${swarm.checkOut(project, '/srv/shop')} ${flags}`);
  };
  expect(await deploy('first')).toMatchObject({ code: 0 });
  await swarm.succeed('data backup shop_kv');
  const { text } = await deploy('other');
  expect(text).toContain('--lose RESTIC_PASSWORD@');
  expect(await deploy('other', `--lose ${printedIds(text)}`)).toMatchObject({ code: 0 });
});
