import { describe, expect, it } from 'vitest';

import { create, NAMESPACE_LABEL, PreviewSchema } from '../../../api/index.js';
import { remedy } from '../../../base/index.js';
import { SeededRandom } from '../../../sim/index.js';
import { PREVIEW_LABEL } from '../../../specs/labels.js';
import { by } from '../../../store/index.js';
import { labelFindings } from '../../labels/manager/index.js';
import { previews } from '../../previews/model/records.js';
import { AlertWorld, HOOK, problem, withTarget } from './world.test-helper.js';

const WEB = problem('web');
const DB = problem('db');
const MILD = problem('web', { severity: 'warning', code: 'service-lacks-tasks', what: 'web lacks a replica' });
const OTHER_HOOK = 'https://other.example.org/hook';

function thousands(severity: 'warning' | 'critical') {
  const long = '<€😀'.repeat(70);
  return Array.from({ length: 1_500 }, (_, at) =>
    problem(`${severity}${at}`, { severity, what: long, why: long, ...remedy(long) }),
  );
}

describe('when alerts are sent', () => {
  it('nothing is looked at without a target', async () => {
    const world = new AlertWorld();
    await world.pass(600, [WEB]);
    expect(world.listings).toBe(0);
  });

  it('after 30 s, and after 60 s of absence, whatever changes in between', async () => {
    const world = await withTarget();
    expect(await world.pass(30, [MILD])).toEqual([]);
    expect(await world.pass(5)).toEqual(['firing web']);
    const { version } = world.store;
    expect([await world.pass(100, [WEB]), await world.pass(55, []), await world.pass(5, [WEB])].flat()).toEqual([]);
    expect(await world.pass(60, [])).toEqual([]);
    expect(world.store.version).toBe(version);
    expect(await world.pass(5)).toEqual(['cleared web']);
    expect(await world.pass(600, [WEB])).toEqual(['firing web']);
  });

  it('not for notes and short problems', async () => {
    const world = await withTarget();
    for (const findings of [[WEB], [], [WEB]]) await world.pass(25, findings);
    await world.pass(600, [problem('web', { severity: 'note' })]);
    expect(world.receivers.posts).toEqual([]);
  });

  it('for a missing backup, although that is a note', async () => {
    const world = await withTarget();
    const note = problem('pg', { severity: 'note', code: 'database-without-backup' });
    expect(await world.pass(600, [note])).toEqual(['firing pg']);
  });

  it('together for problems that are seconds apart', async () => {
    const world = await withTarget();
    await world.pass(5, [WEB]);
    expect(await world.pass(60, [WEB, DB])).toEqual(['firing web, firing db']);
    await world.pass(5, [DB]);
    expect(await world.pass(90, [])).toEqual(['cleared web, cleared db']);
  });

  it('with --min critical, from when it is critical until it is over', async () => {
    const world = await withTarget('--min critical');
    expect(await world.pass(100, [MILD])).toEqual([]);
    expect(await world.pass(100, [WEB])).toEqual(['firing web']);
    expect(await world.pass(100, [MILD])).toEqual([]);
    expect(await world.pass(100, [])).toEqual(['cleared web']);
  });

  it.each([
    ['off', []],
    ['false', []],
    ['of', ['firing web']],
  ])('with com.swarmkit.alerts=%s: %j', async (value, sent) => {
    const world = await withTarget();
    await world.run(`service create --detach --name web --image web --label com.swarmkit.alerts=${value}`);
    expect(await world.pass(100, [{ ...WEB, serviceId: world.service().id }])).toEqual(sent);
    expect(labelFindings(world.service())).toHaveLength(sent.length);
  });

  it.each([
    ['a preview', 'shop', []],
    ['an ordinary stack whose container has the label of previews', 'other', ['firing deployment, firing web']],
  ])('for %s', async (_name, stack, sent) => {
    const world = await withTarget();
    const labels = `--label ${NAMESPACE_LABEL}=shop --container-label ${PREVIEW_LABEL}=true`;
    await world.run(`service create --detach --name shop_web --image web ${labels}`);
    await world.store.update((tx) => previews.put(tx, new SeededRandom(1), create(PreviewSchema, { stack })));
    const findings = [problem('deployment', { stack: 'shop' }), { ...WEB, serviceId: world.service().id }];
    expect(await world.pass(100, findings)).toEqual(sent);
  });

  it.each(['time', 'unmute'])('after a mute that ends by %s, for what still matters', async (end) => {
    const world = await withTarget();
    await world.pass(40, [WEB]);
    await world.run('alert mute 5m');
    expect((await world.run('alert ls')).err).toContain('swarmctl alert unmute');
    expect([await world.pass(100, [problem('brief')]), await world.pass(100, [DB])].flat()).toEqual([]);
    if (end === 'unmute') await world.run('alert unmute');
    expect(await world.pass(end === 'unmute' ? 5 : 105)).toEqual(['firing db, cleared web']);
  });

  it('not as cleared while the list cannot be had', async () => {
    const world = await withTarget();
    await world.pass(40, [WEB]);
    expect(await world.pass(200, new Error('no list'))).toEqual([]);
    expect(await world.pass(70, [])).toEqual(['cleared web']);
  });

  it('once, even if nothing can be stored', async () => {
    const world = await withTarget();
    world.isLogStuck = true;
    expect(await world.pass(200, [WEB])).toEqual(['firing web']);
    world.isLogStuck = false;
    expect(await world.pass(30)).toEqual([]);
    expect(JSON.parse((await world.run('alert ls --json')).out)).toMatchObject([{ firing: ['web'] }]);
  });

  it('also after a user has removed the ledger and its kind', async () => {
    const world = await withTarget();
    await world.store.update((tx) => {
      for (const table of ['resource', 'extension'] as const) tx.remove(table, tx.find(table, by.all())[0]?.id ?? '');
    });
    expect(await world.pass(200, [WEB])).toEqual(['firing web']);
    expect(JSON.parse((await world.run('alert ls --json')).out)).toMatchObject([{ firing: ['web'] }]);
  });
});

describe('a failed delivery', () => {
  it('shows, and arrives after one command corrects the URL', async () => {
    const world = await withTarget();
    world.receivers.answer = ({ url }) => (url === HOOK ? 404 : 200);
    await world.pass(100, [WEB, DB]);
    await world.pass(3_000, [DB]);
    expect((await world.run('alert ls')).out).toMatch(/ops +hooks.example.org +json +warning +0 +2 +HTTP 404/);
    expect(world.alerts.findings()).toMatchObject([{ id: 'alert:ops', severity: 'warning' }]);
    expect(world.alerts.tries.failed).toBeLessThan(60);
    await world.add('ops', OTHER_HOOK);
    expect(await world.pass(5)).toEqual(['firing web, firing db, cleared web']);
    expect(world.alerts.findings()).toEqual([]);
  });

  it('is made up for if the wrong URL took the message', async () => {
    const world = await withTarget();
    await world.pass(40, [WEB]);
    await world.add();
    expect(await world.pass(40)).toEqual([]);
    await world.add('ops', OTHER_HOOK);
    expect(await world.pass(40)).toEqual(['firing web']);
  });

  it('is given up an hour after the end of its problem', async () => {
    const world = await withTarget();
    world.receivers.answer = () => 500;
    await world.pass(40, [WEB, DB]);
    await world.pass(3_700, [DB]);
    world.receivers.answer = () => 200;
    expect(await world.pass(100)).toEqual(['firing db']);
  });

  it('delays no other target, which hears of it', async () => {
    const world = await withTarget();
    await world.add('second', OTHER_HOOK);
    world.receivers.answer = ({ url }) => (url === HOOK ? 'hang' : 200);
    expect(await world.pass(35, [WEB])).toEqual(['firing web']);
    expect(await world.pass(60)).toEqual(['firing alert:ops']);
    expect(world.alerts.findings()[0]?.why).toBe('no answer within 10000 ms');
    await world.run('alert rm ops');
    expect(await world.pass(100)).toEqual(['cleared alert:ops']);
    expect(world.store.view((tx) => [tx.count('secret'), tx.count('resource')])).toEqual([1, 1]);
  });
});

describe('messages', () => {
  it('in JSON have the fields of the finding', async () => {
    const world = await withTarget();
    const [body = ''] = await world.bodies(40, [WEB]);
    const { id, severity, what, why, action } = WEB;
    const since = '1970-01-01T00:00:00.000Z';
    expect(JSON.parse(body)).toEqual({
      alerts: [{ id, state: 'firing', severity, what, why, action, since, cluster: 'cluster1' }],
    });
  });

  it('for Slack mention nobody, and say how long it lasted', async () => {
    const world = await withTarget('--format slack');
    const begun = await world.bodies(240, [{ ...WEB, why: '<!channel> &\r\nco', sinceMs: world.clock.nowMs() }]);
    expect([...begun, ...(await world.bodies(70, []))].map((body): unknown => JSON.parse(body))).toMatchObject([
      { text: 'critical: web does not run: &lt;!channel&gt; &amp; co\n→ fix it\n(swarm cluster1)', mrkdwn: false },
      { text: 'cleared after 4 min: web does not run\n(swarm cluster1)' },
    ]);
  });

  it('for ntfy have only ASCII in their headers', async () => {
    const world = await withTarget('--format ntfy');
    await world.bodies(40, [{ ...WEB, what: 'ä\n東' }]);
    expect(world.receivers.posts[0]?.headers).toMatchObject({
      'X-Title': '=?UTF-8?B?Y3JpdGljYWw6IMOkIOadsQ==?=',
      'X-Priority': 'high',
    });
  });

  it.each([
    ['json', 200_000],
    ['slack', 4_000],
    ['ntfy', 4_000],
  ])('in %s stay under %i bytes for thousands of problems', async (format, bytesMax) => {
    const world = await withTarget(`--format ${format}`);
    const begun = await world.bodies(110, [...thousands('critical'), ...thousands('warning')]);
    expect(world.store.view((tx) => tx.find('resource', by.all()))[0]?.payload?.value.length).toBeLessThan(200_000);
    const bodies = [...begun, ...(await world.bodies(200, []))];
    expect(bodies.map((body) => Buffer.byteLength(body) < bytesMax)).toEqual([true, true]);
    expect(begun[0]).toContain('more than 50 problems');
  });

  it('name a critical problem among thousands of warnings', async () => {
    const world = await withTarget();
    await world.pass(40, thousands('warning'));
    expect(await world.pass(40, [WEB, ...thousands('warning')])).toEqual(['firing web']);
  });
});
