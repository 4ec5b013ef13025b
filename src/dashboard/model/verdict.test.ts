import { describe, expect, test } from 'vitest';

import { remedy } from '../../base/index.js';
import type { Finding } from '../../api/finding.js';
import { serviceOf, swarmWith } from './swarm.test-helper.js';
import { judge, reportedBy, type Verdict } from './verdict.js';

const TOLD = { severity: 'warning', what: 'a problem', why: 'no nft', sinceMs: 5 } as const;
const FIX = remedy('see', ['swarmctl', 'node', 'ps', 'a b']);
const WEB = serviceOf('web', 1);

function verdictOf(findings: readonly Partial<Finding>[], services = [WEB]): Verdict {
  const swarm = swarmWith({ services });
  const rows = findings.map((given, at) => ({
    ...TOLD,
    ...FIX,
    id: `id${at}`,
    code: 'behind' as const,
    subject: `n${at}`,
    ...given,
  }));
  swarm.health = { program: 'swarmd', findings: rows };
  return judge(swarm);
}

describe('the verdict', () => {
  test('is OK if there are only notes, but not before the findings are read', () => {
    expect(verdictOf([{ severity: 'note' }])).toMatchObject({ tone: 'ok', headline: 'Everything is OK', problems: [] });
    expect(verdictOf([], []).headline).toBe('The swarm is ready');
    expect(judge(swarmWith({ services: [WEB] }))).toMatchObject({ tone: 'note', headline: 'Checking the swarm' });
  });

  test('has the tone of the worst finding, and leads to the page of each', () => {
    const verdict = verdictOf([{ severity: 'critical', serviceId: WEB.id }, { nodeId: 'n1' }, { stack: 'a b' }]);
    expect(verdict).toMatchObject({ tone: 'critical', headline: '3 things need attention' });
    expect(verdict.problems.map(({ href }) => href)).toEqual(['#/services/web', '#/nodes/n1', '#/stacks/a%20b']);
    expect([reportedBy(verdict, 'n1'), reportedBy(verdict, 'n2')]).toMatchObject([[TOLD], []]);
  });

  test('has each command as a line for a shell, with the socket', () => {
    const swarm = swarmWith({ services: [WEB] });
    swarm.health = { program: 'swarmd', findings: [{ ...TOLD, ...FIX, id: 'a', code: 'behind', subject: '' }] };
    expect(judge(swarm, '/s').problems[0]?.steps).toEqual([{ caption: 'see:', line: "swarmctl -s /s node ps 'a b'" }]);
  });

  test('groups many lost nodes', () => {
    const lost = Array.from({ length: 6 }, () => ({ code: 'nodes-not-ready' as const }));
    expect(verdictOf(lost.slice(1)).problems).toHaveLength(5);
    expect(verdictOf([...lost, {}]).problems).toMatchObject([{ why: 'n0, n1, n2 and 3 more', href: '#/nodes' }, TOLD]);
  });

  test('lets a lost node stand for its consequences in the overview', () => {
    const down = { severity: 'critical', what: 'db does not run', causeId: 'node:a' } as const;
    const { headline, causes, problems } = verdictOf([down, { id: 'node:a', severity: 'warning' }]);
    expect([headline, problems.length]).toEqual(['1 thing needs attention', 2]);
    expect(causes).toMatchObject([{ key: 'node:a', severity: 'critical', why: expect.stringContaining(down.what) }]);
  });

  test('says first that there is no leader', () => {
    const { headline } = verdictOf([{ severity: 'critical', id: 'no-leader' }]);
    expect(headline).toBe('The swarm cannot be changed: no leader');
  });
});
