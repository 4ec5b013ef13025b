import type { MessageInitShape } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import { checkTaskTemplates } from '../../../agent/index.js';
import {
  ClusterSchema,
  create,
  Mount_Type,
  MTU_OPTION,
  NetworkSchema,
  PlannedStep_Action,
  PlannedStep_Cause,
  StackItemSchema,
  StoreSnapshotSchema,
  TaskSchema,
  TaskState,
  type Mount_VolumeOptionsSchema,
  type NetworkSpecSchema,
} from '../../../api/index.js';
import { errorText, NEVER } from '../../../base/index.js';
import { rehearse } from '../../../manager/rehearsal.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { by } from '../../../store/index.js';
import { NETWORK_OPTIONS_LABEL } from '../../encryption/model/index.js';
import type { Rehearsal } from './deps.js';
import { writeItem } from './write-item.js';

type NetworkInit = MessageInitShape<typeof NetworkSpecSchema>;

const labels = { 'com.docker.stack.namespace': 'shop' };

let swarm: Rehearsal;

beforeEach(async () => {
  const deps = { clock: new SimClock(), random: new SeededRandom(1), checkTemplate: checkTaskTemplates };
  swarm = await rehearse(create(StoreSnapshotSchema), deps, NEVER);
});

/** What came of the item, in words. */
function deploy(object: object): Promise<string> {
  const item = create(StackItemSchema, { object } as MessageInitShape<typeof StackItemSchema>);
  return swarm.store
    .update((tx) => writeItem(tx, item, { stack: 'shop', context: swarm.context, permits: undefined }))
    .then(
      ({ action, cause, warning }) =>
        [PlannedStep_Action[action], cause && PlannedStep_Cause[cause], warning && `warning: ${warning}`]
          .filter(Boolean)
          .join(' '),
      (error: unknown) => `REFUSE ${errorText(error)}`,
    );
}

describe('a network that the stack has', () => {
  const options = (given: Record<string, string>) => ({ driverConfig: { name: 'overlay', options: given } });
  const subnets = (...texts: readonly string[]) => ({ ipam: { configs: texts.map((subnet) => ({ subnet })) } });
  const named = (spec: NetworkInit, name = 'shop_back') => ({ annotations: { name, labels }, ...spec });
  const declare = (spec: NetworkInit, name?: string) =>
    deploy({ case: 'network', value: named({ ...options({}), ...spec } as NetworkInit, name) });

  /** As the allocator leaves it. */
  function put(spec: NetworkInit): Promise<void> {
    const driverState = { name: 'overlay', options: { 'com.docker.network.driver.overlay.vxlanid_list': '4097' } };
    const configs = (spec.ipam?.configs?.length ? spec.ipam.configs : [{ subnet: '10.0.1.0/24' }]).map(
      ({ subnet = '' }) => ({ subnet, gateway: '10.0.1.1' }),
    );
    const network = create(NetworkSchema, {
      id: 'back',
      spec: named(spec) as NetworkInit,
      driverState,
      ipam: { configs },
    });
    return swarm.store.update((tx) => tx.create('network', network));
  }

  it.each<[NetworkInit, NetworkInit, string]>([
    [{}, { internal: true }, 'internal is true in the file, but false in the swarm'],
    [{ internal: true }, {}, 'internal is false in the file, but true'],
    [{}, { attachable: true }, 'attachable is true'],
    [{}, { ipv6Enabled: true }, 'enable_ipv6 is true'],
    [{}, { driverConfig: { name: 'macvlan' } }, 'driver is macvlan in the file, but overlay'],
    [{}, options({ encrypted: '' }), 'driver_opts.encrypted is set in the file, but not set'],
    [{}, options({ [MTU_OPTION]: '1400' }), 'mtu is 1400 in the file, but 1500'],
    [options({ other: '1' }), {}, 'driver_opts.other is not set in the file, but 1'],
    [{}, subnets('10.9.0.0/24'), 'ipam.config is 10.9.0.0/24 in the file, but 10.0.1.0/24'],
    [subnets('10.8.0.0/24', '10.9.0.0/24'), subnets('10.9.0.0/24'), 'but 10.8.0.0/24 and 10.9.0.0/24'],
  ])('cannot change from %j to %j, but the remedy works', async (before, after, text) => {
    await put(before);
    const outcome = await declare(after);
    expect(outcome).toMatch(new RegExp(`^REFUSE .*${text}.* give it "name: shop_back2"`));
    const moved = outcome.includes('and another subnet') ? subnets('10.7.0.0/24') : {};
    expect(await declare({ ...after, ...moved }, 'shop_back2')).toBe('CREATE');
  });

  it.each<[string, NetworkInit, NetworkInit]>([
    ['no driver and no addresses', {}, {}],
    ["stock's empty IPAM settings", { ipam: { driver: { name: 'default' } } }, {}],
    [
      'a gateway that a stock allocator has put into the spec',
      { ipam: { configs: [{ subnet: '10.0.1.0/24', gateway: '10.0.1.1' }] } },
      subnets('10.0.1.0/24'),
    ],
    ['the subnet that the allocator chose', {}, subnets('10.0.1.0/24')],
    ['a subnet that the file leaves open', subnets('10.9.0.0/24'), {}],
    ['another spelling of a subnet', subnets('fd00::/64'), subnets('fd00:0::/64')],
    ['another value of encrypted', options({ encrypted: '' }), options({ encrypted: 'true' })],
    ['the usual MTU', {}, options({ [MTU_OPTION]: '1500' })],
  ])('is unchanged with %s', async (_what, before, after) => {
    await put(before);
    expect(await declare(after)).toBe('NONE');
  });

  it("is unchanged by the swarm's default options, and says so if it keeps one that nobody asks for", async () => {
    const withDefaults = (text: string) =>
      create(ClusterSchema, {
        id: 'c',
        spec: { annotations: { name: 'default', labels: { [NETWORK_OPTIONS_LABEL]: text } } },
      });
    await declare({}, 'shop_old');
    await swarm.store.update((tx) => tx.create('cluster', withDefaults('encrypted')));
    expect([await declare({}), await declare({}), await declare({}, 'shop_old')]).toEqual(['CREATE', 'NONE', 'NONE']);
    await swarm.store.update((tx) => tx.remove('cluster', 'c'));
    expect(await declare({})).toMatch(/^NONE warning: it keeps encrypted: ""/);
    expect(await declare(options({ encrypted: '' }))).toBe('NONE');
  });

  it('gets new labels, and keeps its addresses', async () => {
    await put({});
    const annotations = { name: 'shop_back', labels: { ...labels, team: 'red' } };
    expect([await declare({ annotations }), await declare({ annotations })]).toEqual(['UPDATE NEW_LABELS', 'NONE']);
    expect(swarm.store.view((tx) => tx.get('network', 'back'))).toMatchObject({
      spec: { annotations },
      ipam: { configs: { length: 1 } },
    });
  });

  it('lets no successor take its subnet, in which tasks would get no address', async () => {
    await put({});
    expect(await declare(subnets('10.0.0.0/16'), 'shop_back2')).toMatch(/^REFUSE .*overlaps with network shop_back:/);
  });
});

it.each(['secret', 'config'])(
  'refuses another template driver for a %s, and takes it under the new name',
  async (kind) => {
    const declare = (name: string, more = {}) =>
      deploy({ case: kind, value: { annotations: { name, labels }, data: new Uint8Array([1]), ...more } });
    const templating = { name: 'golang' };
    await declare('shop_key');
    expect(await declare('shop_key', { templating })).toMatch(
      /^REFUSE template_driver is golang in the file.*"name: shop_key2"/,
    );
    expect([await declare('shop_key2', { templating }), await declare('shop_key2', { templating })]).toEqual([
      'CREATE',
      'NONE',
    ]);
  },
);

describe('a volume that a service mounts', () => {
  const share = (o: string, name = '') => ({ labels, driverConfig: { name, options: { type: 'cifs', o } } });

  function declare(volumeOptions: MessageInitShape<typeof Mount_VolumeOptionsSchema>, source = 'shop_files') {
    const mounts = [{ type: Mount_Type.VOLUME, source, target: '/files', volumeOptions }];
    const task = { runtime: { case: 'container', value: { image: 'web', mounts } } };
    return deploy({
      case: 'service',
      value: { annotations: { name: 'shop_web', labels }, task, mode: { case: 'replicated', value: {} } },
    });
  }

  function putTask(state: TaskState): Promise<void> {
    return swarm.store.update((tx) => {
      const [service] = tx.find('service', by.all());
      tx.create(
        'task',
        create(TaskSchema, { id: 't', serviceId: service?.id ?? '', spec: service?.spec?.task, status: { state } }),
      );
    });
  }

  it.each([
    ['a new name', share('password=two'), 'shop_files2'],
    ['the old options', share('password=one'), 'shop_files'],
    ['external', {}, 'shop_files'],
  ])('cannot get other options while a task runs, but continues with %s', async (_remedy, corrected, source) => {
    await declare(share('password=one'));
    await putTask(TaskState.RUNNING);
    const outcome = await declare(share('password=two'));
    expect(outcome).toMatch(/^REFUSE volume shop_files: driver_opts.o is not as it was deployed.*"name: shop_files2"/);
    expect(outcome).not.toContain('password');
    expect(await declare(corrected, source)).toMatch(/^(UPDATE|NONE)$/);
  });

  it.each([
    ['it may have been removed', share('one'), share('two'), TaskState.SHUTDOWN],
    ['its driver may take new options', share('one', 'cloud'), share('two', 'cloud'), TaskState.RUNNING],
    ['only its labels change', { labels }, { labels: { ...labels, team: 'red' } }, TaskState.RUNNING],
  ])('only gets a warning if %s', async (_case, before, after, state) => {
    await declare(before);
    await putTask(state);
    expect(await declare(after)).toMatch(/^UPDATE warning: volume shop_files: /);
  });
});
