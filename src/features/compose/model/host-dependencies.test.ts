import { describe, expect, it } from 'vitest';
import {
  AdoptedProjectSchema,
  create,
  DataRecordSchema,
  NodeRole,
  NodeSchema,
  NodeSpec_Availability,
  NodeStatus_State,
  ServiceSchema,
} from '../../../api/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import type { DeployTarget } from './placement.js';
import type { Named } from './project.js';
import { Remarks } from './remarks.js';
import { translate } from './translate.js';

const GATEWAY = { extra_hosts: ['host.docker.internal=host-gateway'] };
const VOLUME = { type: 'volume', source: 'x', target: '/x' };
const ADOPTED = create(AdoptedProjectSchema, {
  services: ['a'],
  binds: [{ written: './a.ini', source: '/srv/app/a.ini' }],
});
const TAKEOVER = { projectNodeId: 'w1', adopted: ADOPTED, takeoverContainers: [] };

function node(id: string, { availability = NodeSpec_Availability.ACTIVE, state = NodeStatus_State.READY } = {}) {
  const engine = { labels: abilityLabels([PROTOCOL_LEVEL, 'containers', 'privileged']) };
  const description = { hostname: id, engine };
  return create(NodeSchema, { id, spec: { availability }, status: { state }, role: NodeRole.MANAGER, description });
}

const deployed = (...constraints: string[]) => ({
  services: [
    create(ServiceSchema, { spec: { annotations: { name: 'shop_a' }, task: { placement: { constraints } } } }),
  ],
});
const dataOn = (nodeId: string) => ({ records: [create(DataRecordSchema, { volume: 'x', nodeId })] });
const placed = (constraint: string) => ({ deploy: { placement: { constraints: [constraint] } } });

function translated(services: Named<object>, more: Partial<DeployTarget> = {}) {
  const deployTarget: DeployTarget = {
    directory: '/home/shop',
    nodeId: 'm1',
    architecture: 'x86_64',
    hostnames: new Map(['m1', 'w1'].map((id) => [id, id])),
    services: [],
    nodes: [node('m1'), node('w1')],
    records: [],
    ...more,
  };
  const remarks = new Remarks();
  const file = translate({ name: 'shop', services, volumes: { x: { name: 'x' } } }, deployTarget, remarks);
  const { notes, obstacles } = remarks;
  return { constraints: file.services['a']?.deploy.placement?.constraints, notes: notes.join('\n'), obstacles };
}

describe('a service that depends on its host', () => {
  it.each<[string, object]>([
    ['host-gateway', GATEWAY],
    ['172.17.0.1', { environment: { SMTP: 'smtp://172.17.0.1:25' } }],
    ['network_mode: host', { network_mode: 'host' }],
    ['network_mode: bridge', { network_mode: 'bridge' }],
    ['devices', { devices: ['/dev/ttyUSB0'] }],
    ['privileged', { privileged: true }],
    ['the log driver fluentd', { logging: { driver: 'fluentd' } }],
    ['an image that no registry has', { image: `sha256:${'1'.repeat(64)}` }],
  ])("stays on the project's node for %s, also in later deployments", (cause, a) => {
    for (const deployTarget of [TAKEOVER, { adopted: ADOPTED, ...deployed('node.id==w1') }]) {
      expect(translated({ a }, deployTarget)).toMatchObject({
        constraints: ['node.id==w1'],
        notes: expect.stringContaining(`runs only on w1, because it uses ${cause}`),
      });
    }
  });

  it('stays on the manager in an ordinary deployment, and with --new-defaults', () => {
    for (const deployTarget of [{}, { ...deployed(), wantsNewDefaults: true }])
      expect(translated({ a: GATEWAY }, deployTarget).constraints).toEqual(['node.id==m1']);
  });

  it.each<[string, Partial<DeployTarget>]>([
    ['it was deployed without the tie', deployed()],
    ['its data are on another node', dataOn('w1')],
    ['the manager is drained', { nodes: [node('m1', { availability: NodeSpec_Availability.DRAIN }), node('w1')] }],
  ])('gets only a note if %s', (_, deployTarget) => {
    expect(translated({ a: { ...GATEWAY, volumes: [VOLUME] } }, deployTarget)).toEqual({
      constraints: [],
      notes: expect.stringContaining('may change their node, although it uses host-gateway'),
      obstacles: [],
    });
  });

  it('follows the placement of the file, of which a takeover tells', () => {
    const a = { ...GATEWAY, ...placed('node.role==manager') };
    expect(translated({ a })).toMatchObject({ constraints: ['node.role==manager'], notes: '' });
    expect(translated({ a }, TAKEOVER).notes).toContain('although it uses host-gateway');
  });

  it.each<[object, Partial<DeployTarget>]>([
    [{ network_mode: 'host' }, {}],
    [{ image: `sha256:${'1'.repeat(64)}`, volumes: [VOLUME] }, TAKEOVER],
    [GATEWAY, { isPreview: true }],
    [{ environment: { TRUSTED: '172.17.0.1/16', OTHER: '172.17.0.12' } }, TAKEOVER],
    [{ logging: { driver: 'syslog', options: { 'syslog-address': 'udp://logs:514' } } }, TAKEOVER],
  ])('is not assumed for %j', (a, deployTarget) => {
    expect(translated({ a }, deployTarget)).toMatchObject({ constraints: [], notes: '' });
  });
});

describe('a service with a file of a node that is down', () => {
  const file = { type: 'bind', source: '/srv/app/a.ini', target: '/a.ini', read_only: true };
  const deployTarget = {
    projectNodeId: 'w1',
    adopted: ADOPTED,
    nodes: [node('m1'), node('w1', { state: NodeStatus_State.DOWN })],
  };
  const a = { volumes: [file, VOLUME] };

  it.each([{ a }, { a: { volumes: [file, VOLUME] }, b: { volumes: [VOLUME] } }])(
    'is refused with both ways out once its volume is restored elsewhere',
    (services) => {
      expect(translated(services, { ...deployTarget, ...dataOn('m1') }).obstacles).toEqual([
        'services.a: it uses /srv/app/a.ini of w1, which is down, and volume x is on m1: ' +
          'provide that on m1, and write the constraint node.hostname==m1; ' +
          `or, to use this checkout's files, write "x-swarmkit-folders: { ./a.ini: { from: here } }"`,
      ]);
    },
  );

  it('is deployed with the advised constraint', () => {
    const corrected = { a: { ...a, ...placed('node.hostname==m1') } };
    expect(translated(corrected, { ...deployTarget, ...dataOn('m1') }).obstacles).toEqual([]);
  });

  it('may wait for that node while its volume is there too', () => {
    const outcome = translated({ a }, { ...deployTarget, ...dataOn('w1') });
    expect(outcome).toMatchObject({ obstacles: [], notes: expect.stringContaining('of w1, which is down') });
  });
});
