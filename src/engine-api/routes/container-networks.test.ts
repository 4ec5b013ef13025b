import { describe, expect, it } from 'vitest';

import type { AttachmentRequest } from '../../agent/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { ApiError } from '../http/index.js';
import type { MachineCall, MachineEngine } from './machine-engine.js';
import { RoutesWorld } from './world.test-helper.js';

const BLUE = {
  network: 'blue',
  endpoint: { IPAMConfig: { IPv4Address: '10.0.1.5' }, Aliases: [], DriverOpts: { ours: '1' } },
};

/**
 * An engine with its own network `own` and a copy of the swarm network `blue`. It creates containers unless `failure`
 * is set.
 */
class FakeMachine implements MachineEngine {
  readonly calls: MachineCall[] = [];
  failure: Error | undefined;
  /** What an inspection adds to the id of a container. */
  container: object = {};

  async apiVersion(): Promise<string> {
    return '1.51';
  }

  async greet(): Promise<never> {
    throw new Error('not asked here');
  }

  async json<T>(call: MachineCall): Promise<T> {
    if (call.path === '/networks') {
      const copy = { 'com.docker.swarm.network.id': 'swarm-blue', 'com.docker.swarm.network.name': 'blue' };
      const networks = [
        { Id: 'b1aeb1aeb1aeb1ae', Name: 'own' },
        { Id: 'bb', Name: 'blue', Labels: copy },
      ];
      return networks as T;
    }
    this.calls.push(call);
    if (call.path === '/containers/has/json') {
      const NetworkSettings = { Networks: { blue: {} } };
      return { Id: 'c2', Name: '/has', State: { Running: true }, NetworkSettings } as T;
    }
    if (this.failure !== undefined) throw this.failure;
    return { Id: 'c1', Warnings: [], ...this.container } as T;
  }

  async stream(): Promise<AsyncIterable<string>> {
    throw new Error('not asked here');
  }
}

function world() {
  const machine = new FakeMachine();
  const attached: AttachmentRequest[] = [];
  const detached: string[] = [];
  const attachment = { result: async (): Promise<typeof BLUE> => BLUE };
  const routes = new RoutesWorld(machine, () => attachment.result());
  routes.attachments = {
    attach: async (request) => {
      if (request.network === 'closed')
        throw new SwarmError(Code.PERMISSION_DENIED, 'network closed not manually attachable');
      if (request.addresses.includes('192.0.2.7')) throw new SwarmError(Code.INVALID_ARGUMENT, 'no subnet contains it');
      if (!['blue', 'b1ae'].includes(request.network))
        throw new SwarmError(Code.NOT_FOUND, `network ${request.network} not found`);
      attached.push(request);
      return 'a1';
    },
    detach: (taskId) => void detached.push(taskId),
  };
  return { machine, attached, detached, attachment, routes };
}

const body = (network: string, endpoint?: object, host: object = {}) => ({
  Image: 'busybox',
  Labels: { mine: '1' },
  HostConfig: { NetworkMode: network, ...host },
  NetworkingConfig: { EndpointsConfig: endpoint === undefined ? {} : { [network]: endpoint } },
});

describe('creating a container', () => {
  it.each([['bridge'], ['default'], ['container:c0'], ['own'], ['b1aeb1aeb1ae'], ['nowhere']])(
    'is the engine’s own matter in the network %s',
    async (network) => {
      const { machine, attached, routes } = world();
      expect((await routes.post('/containers/create?name=one', body(network))).passOn).toEqual({});
      expect([machine.calls, attached]).toEqual([[], []]);
    },
  );

  it('is left to the engine if this node is in no swarm or the request is invalid', async () => {
    const { routes } = world();
    expect((await routes.post('/containers/create', 'no object')).passOn).toEqual({});
    routes.attachments = undefined;
    expect((await routes.post('/containers/create', body('blue'))).passOn).toEqual({});
  });

  it('in a swarm network sets its address and label', async () => {
    const { machine, attached, detached, routes } = world();
    const endpoint = { IPAMConfig: { IPv4Address: '10.0.1.5' }, Aliases: ['site'], DriverOpts: { mine: '1' } };
    const made = await routes.post(
      '/containers/create?name=one',
      body('blue', endpoint, { Dns: ['9.9.9.9'], Memory: 5 }),
    );
    expect(made).toMatchObject({ status: 201, body: { Id: 'c1', Warnings: [] } });
    expect(attached).toEqual([{ network: 'blue', containerId: '', addresses: ['10.0.1.5'] }]);
    expect(machine.calls).toMatchObject([{ method: 'POST', path: '/containers/create' }]);
    expect(machine.calls[0]?.query?.get('name')).toBe('one');
    expect(machine.calls[0]?.body).toEqual({
      Image: 'busybox',
      Labels: { mine: '1', 'com.swarmkit.attachment.a1': 'blue' },
      HostConfig: { NetworkMode: 'blue', Dns: ['9.9.9.9'], Memory: 5 },
      NetworkingConfig: { EndpointsConfig: { blue: { ...endpoint, DriverOpts: { mine: '1', ours: '1' } } } },
    });
    expect(detached).toEqual([]);
  });

  it('joins a swarm network whose name looks like the id of another one', async () => {
    const { attached, routes } = world();
    expect((await routes.post('/containers/create', body('b1ae'))).status).toBe(201);
    expect(attached).toMatchObject([{ network: 'b1ae' }]);
  });

  it('releases the address if the engine refuses the container', async () => {
    const { machine, detached, routes } = world();
    machine.failure = new ApiError('not-found', 'No such image: busybox:latest');
    const refused = await routes.post('/containers/create', body('blue'));
    expect(refused).toMatchObject({ status: 404, body: { message: 'No such image: busybox:latest' } });
    expect(detached).toEqual(['a1']);
  });

  it('reports why it cannot join a network', async () => {
    const { detached, attachment, routes } = world();
    const closed = await routes.post('/containers/create', body('closed'));
    expect(closed).toMatchObject({
      status: 403,
      body: { message: 'Could not attach to network closed: network closed not manually attachable' },
    });
    const outside = await routes.post('/containers/create', body('blue', { IPAMConfig: { IPv4Address: '192.0.2.7' } }));
    expect(outside).toMatchObject({
      status: 400,
      body: { message: 'invalid config for network blue: invalid endpoint settings:\nno subnet contains it' },
    });
    attachment.result = async () => {
      throw new SwarmError(Code.FAILED_PRECONDITION, 'network blue: it is encrypted');
    };
    const failed = await routes.post('/containers/create', body('blue'));
    expect(failed.body).toEqual({ message: 'Could not attach to network blue: network blue: it is encrypted' });
    expect(detached).toEqual(['a1']);
  });
});

describe('connecting a container', () => {
  it('to a swarm network assigns an address', async () => {
    const { machine, attached, routes } = world();
    const done = await routes.post('/networks/blue/connect', { Container: 'one', EndpointConfig: { Aliases: ['x'] } });
    expect(done.status).toBe(200);
    expect(attached).toEqual([{ network: 'blue', containerId: 'c1', addresses: [] }]);
    expect(machine.calls.at(-1)).toMatchObject({
      path: '/networks/blue/connect',
      body: { Container: 'one', EndpointConfig: { IPAMConfig: { IPv4Address: '10.0.1.5' }, Aliases: ['x'] } },
    });
  });

  it('to a network that it already has is refused', async () => {
    const { attached, routes } = world();
    const refused = await routes.post('/networks/swarm-blue/connect', { Container: 'has' });
    expect(refused).toMatchObject({
      status: 409,
      body: { message: 'has is already attached to network blue' },
    });
    expect(attached).toEqual([]);
  });

  it('to the same network again replaces its settings, unless it runs', async () => {
    const { machine, attached, routes } = world();
    const connect = () =>
      routes.post('/networks/blue/connect', { Container: 'one', EndpointConfig: { Aliases: ['x'] } });
    machine.container = { Name: '/one', State: { Running: false }, NetworkSettings: { Networks: { blue: {} } } };
    expect((await connect()).status).toBe(200);
    expect(machine.calls.slice(1)).toMatchObject([
      { path: '/networks/blue/disconnect', body: { Container: 'c1' } },
      { path: '/networks/blue/connect', body: { EndpointConfig: { Aliases: ['x'] } } },
    ]);
    machine.container = { ...machine.container, State: { Running: true } };
    expect(await connect()).toMatchObject({
      status: 409,
      body: { message: 'one is already attached to network blue' },
    });
    expect(attached).toHaveLength(1);
  });

  it('to a local network is left to the engine', async () => {
    const { routes } = world();
    expect((await routes.post('/networks/own/connect', { Container: 'one' })).passOn).toEqual({});
  });

  it('is undone in the local copy of the swarm network', async () => {
    const { routes } = world();
    for (const given of ['swarm-blue', 'blue']) {
      expect((await routes.post(`/networks/${given}/disconnect`, { Container: 'one' })).passOn).toEqual({
        target: '/networks/blue/disconnect',
      });
    }
    expect((await routes.post('/networks/own/disconnect', { Container: 'one' })).passOn).toEqual({});
  });
});
