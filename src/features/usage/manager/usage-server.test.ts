import { describe, expect, it } from 'vitest';

import { Usage } from '../../../api/index.js';
import { Code, NEVER } from '../../../base/index.js';
import { createClient, LocalChannel } from '../../../rpc/index.js';
import { paceOf } from './pace.js';
import { measuredSwarm } from './world.test-helper.js';

const CALL = { signal: NEVER };
const MINUTE_MS = 60_000;

describe('what nodes and tasks use', () => {
  it('is measured once a minute, and often only while somebody looks', async () => {
    const { clock, measured, start, reader, server, history } = await measuredSwarm();
    start('n1');
    await clock.advance(30_000);
    measured.length = 0;
    expect(server.disks()).toEqual(new Map([['n1', { usedBytes: 10, totalBytes: 100 }]]));
    await history({ nodeId: 'n1' });
    await clock.advance(2 * MINUTE_MS);
    expect(measured).toHaveLength(2);

    const first = await reader.readUsage({}, CALL);
    expect(first.nodes).toMatchObject([{ nodeId: 'n1' }]);
    expect(first.nodes[0]?.age).toBeUndefined();
    await clock.advance(3_000);
    const { nodes } = await reader.readUsage({}, CALL);
    expect(nodes).toMatchObject([
      {
        nodeId: 'n1',
        machine: { nanoCpus: 500_000_000n, nanoCpusTotal: 2_000_000_000n, memoryBytes: 100n, diskBytes: 10n },
        tasks: [{ taskId: 'on-n1', nanoCpus: 500_000_000n, memoryBytes: 100n }],
      },
    ]);

    await clock.advance(90_000);
    const count = measured.length;
    await clock.advance(2 * MINUTE_MS);
    expect(measured).toHaveLength(count + 2);
  });

  it('is that of the present, not of the minute before somebody looked', async () => {
    const { clock, start, reader, use } = await measuredSwarm();
    start('n1');
    await clock.advance(50_000);
    use(2);
    await reader.readUsage({}, CALL);
    await clock.advance(500);
    expect((await reader.readUsage({}, CALL)).nodes[0]?.machine).toBeUndefined();
    await clock.advance(1_000);
    expect((await reader.readUsage({}, CALL)).nodes[0]?.machine?.nanoCpus).toBe(2_000_000_000n);
  });

  it('is measured at different moments, and less often in very large swarms', async () => {
    const { clock, start, measured } = await measuredSwarm();
    start('n1');
    start('n2');
    await clock.advance(30_000);
    expect(new Set(measured).size).toBe(4);
    expect(paceOf(1_000, false)).toEqual({ periodMs: 60_000, spreadMs: 20_000 });
    expect(paceOf(10_000, false)).toEqual({ periodMs: 200_000, spreadMs: 200_000 });
  });

  it('is dropped when its node disconnects', async () => {
    const { clock, start, reader } = await measuredSwarm();
    const gone = start('n1');
    start('n2');
    await clock.advance(1);
    gone[Symbol.dispose]();
    await clock.advance(1);
    expect((await reader.readUsage({}, CALL)).nodes.map(({ nodeId }) => nodeId)).toEqual(['n2']);
  });

  it('is reported in the newest session of a node', async () => {
    const { clock, start, reader } = await measuredSwarm();
    start('n1');
    await clock.advance(1);
    start('n1');
    await clock.advance(1);
    await reader.readUsage({}, CALL);
    await clock.advance(3_000);
    const { nodes } = await reader.readUsage({}, CALL);
    expect(nodes).toHaveLength(1);
    expect(nodes[0]?.machine).toBeDefined();
  });

  it('is not taken from callers without a node', async () => {
    const { server, clock } = await measuredSwarm();
    const stranger = createClient(Usage, new LocalChannel([server.service()], () => undefined, { clock }));
    await expect(stranger.reportUsage({}, CALL)).rejects.toMatchObject({ code: Code.PERMISSION_DENIED });
  });
});

describe('the history of usage', () => {
  it('has the last hour of nodes and services, though nobody looked', async () => {
    const { clock, start, history } = await measuredSwarm();
    start('n1');
    start('n2');
    await clock.advance(90 * MINUTE_MS);
    expect(await history({ nodeId: 'n1' })).toEqual(Array(60).fill(0.5));
    expect(await history({ serviceId: 'web' })).toEqual(Array(60).fill(1));
  });

  it('has no gaps though the engine answers slowly', async () => {
    const { clock, start, history } = await measuredSwarm();
    start('n1', 25_000);
    await clock.advance(70 * MINUTE_MS);
    expect(await history({ nodeId: 'n1' })).toEqual(Array(60).fill(0.5));
  });

  it.each([false, true])('counts a short load in full (somebody looks after it: %s)', async (looks) => {
    const { clock, start, history, use, server } = await measuredSwarm();
    use(0);
    start('n1');
    await clock.advance(80_000);
    use(2);
    await clock.advance(15_000);
    use(0);
    if (looks) server.look();
    await clock.advance(2 * MINUTE_MS);
    expect(await history({ serviceId: 'web' })).toEqual([0, 0, expect.closeTo(0.5, 1), 0]);
  });

  it('has a gap where a node was away, and names that node', async () => {
    const { clock, start, history, reader } = await measuredSwarm();
    const agent = start('n1');
    await clock.advance(90_000);
    agent[Symbol.dispose]();
    await clock.advance(3 * MINUTE_MS);
    start('n1');
    await clock.advance(MINUTE_MS);
    expect(await history({ nodeId: 'n1' })).toEqual([0.5, 0.5, undefined, undefined, undefined, 0.5]);
    expect((await reader.readUsageHistory({ serviceId: 'web' }, CALL)).silentNodeIds).toEqual(['n2']);
  });

  it('outlives the leader, with the hour and the disk of a node that died with it', async () => {
    const { clock, start, history, addManager } = await measuredSwarm();
    const agent = start('n1');
    await clock.advance(10 * MINUTE_MS);
    const next = addManager();
    await clock.advance(2 * MINUTE_MS + 15_000);
    agent[Symbol.dispose]();
    next.lead();
    start('n2');
    expect([...next.server.disks().keys()]).toEqual(['n1']);
    await clock.advance(11 * MINUTE_MS);
    expect(await history({ serviceId: 'web' })).toEqual(Array(24).fill(0.5));
    expect((await history({ nodeId: 'n1' })).lastIndexOf(0.5)).toBe(12);
    expect([...next.server.disks().keys()]).toEqual(['n2']);
  });

  it('is gone with its node, and needs one id', async () => {
    const { clock, start, history, store, server } = await measuredSwarm();
    start('n1');
    await clock.advance(MINUTE_MS);
    await store.update((tx) => tx.remove('node', 'n1'));
    expect(server.disks().size).toBe(0);
    await expect(history({ nodeId: 'n1' })).rejects.toMatchObject({ code: Code.NOT_FOUND });
    await expect(history({})).rejects.toMatchObject({ code: Code.INVALID_ARGUMENT });
  });
});
