import type { DescMethod, DescService } from '@bufbuild/protobuf';
import { describe, expect, test } from 'vitest';

import * as api from '../../api/index.js';
import { withLabels } from '../../api/index.js';
import { Code, errorText, featureLog, isSwarmError, NEVER, SILENT_LOGGER } from '../../base/index.js';
import { MARKER, plantMarkers, QUOTING_ERROR } from '../../dashboard/marked-swarm.test-helper.js';
import { DEPLOYMENT_KIND, deploymentResource, deploymentsIn } from '../../features/stacks/model/index.js';
import { coordinationParts } from '../../features/coordination/manager/service.js';
import { headersOf } from '../../features/coordination/model/write-terms.js';
import { variablesService } from '../../features/variables/manager/service.js';
import { bindService, createClient, LocalChannel, type RpcChannel } from '../../rpc/index.js';
import { SeededRandom } from '../../sim/index.js';
import { inStack, UserWorld } from './world.test-helper.js';

const CALL = { signal: NEVER };

const SERVICES = (Object.values(api) as unknown[]).filter(
  (value): value is DescService => (value as Partial<DescService> | undefined)?.kind === 'service',
);

/** Beside the store's services, the manager has all others, which only note their requests. */
async function start() {
  const world = await UserWorld.start();
  const received: unknown[] = [];
  const note = async (input: unknown): Promise<object> => {
    received.push(...(Symbol.asyncIterator in Object(input) ? await itemsOf(input) : [input]));
    return { steps: [{ action: refusal.step, detail: 'MODE=sesame is wrong' }] };
  };
  const refusal = { step: api.PlannedStep_Action.NONE };
  const handlerOf = (method: DescMethod) => {
    if (method.parent === api.Control || method.parent === api.Explain) {
      return (request: never) => world.swarm.channel.unary(method as never, request, CALL);
    }
    if (method.methodKind === 'unary' || method.methodKind === 'client_streaming') return note;
    return () => ReadableStream.from([]);
  };
  world.offered = SERVICES.map((service) =>
    bindService(service, Object.fromEntries(service.methods.map((one) => [one.localName, handlerOf(one)])) as never),
  );
  const as = (user: string): RpcChannel => {
    const pass = world.users.passes.admit(user, undefined);
    return new LocalChannel(world.users.controlFor({ pass, address: '192.0.2.9' }).services, () => undefined);
  };
  const done = async <T>(work: Promise<T>): Promise<T> => {
    let isDone = false;
    const end = (): boolean => (isDone = true);
    void work.then(end, end);
    await world.clock.runUntil(() => isDone, 60_000);
    return work;
  };
  return { world, received, refusal, as, done, [Symbol.asyncDispose]: () => world[Symbol.asyncDispose]() };
}

function call(channel: RpcChannel, method: DescMethod, request: object): Promise<unknown> {
  const client = createClient(method.parent, channel) as Record<string, (input: object, call: object) => object>;
  const takesStream = method.methodKind === 'client_streaming' || method.methodKind === 'bidi_streaming';
  const answer = client[method.localName]?.(takesStream ? ReadableStream.from([request]) : request, CALL) ?? {};
  return Symbol.asyncIterator in answer ? itemsOf(answer) : Promise.resolve(answer);
}

async function itemsOf(stream: unknown): Promise<readonly unknown[]> {
  const items: unknown[] = [];
  for await (const item of stream as AsyncIterable<unknown>) items.push(item);
  return items;
}

/** All text and bytes of a value. */
function textOf(value: unknown): string {
  return JSON.stringify(value, (_key, item: unknown) => {
    if (typeof item === 'bigint') return String(item);
    return item instanceof Uint8Array ? Buffer.from(item).toString() : item;
  });
}

/** Objects of `plantMarkers`. None is in a stack of the user `deploy`. */
const FOREIGN = {
  serviceId: 'web',
  serviceIds: ['web'],
  taskId: 'failed',
  nodeId: 'node1',
  secretId: 'new',
  configId: 'config1',
  networkId: 'net1',
  volumeId: 'volume1',
  resourceId: 'backup',
  stack: 'blog',
};

async function putDeployment(world: UserWorld, stack: string, endedTaskIds: string[]): Promise<void> {
  const services = [{ serviceId: 'web', reason: QUOTING_ERROR, endedTaskIds }];
  const resource = deploymentResource(
    api.create(api.DeploymentSchema, { stack, number: 1, reason: QUOTING_ERROR, services }),
  );
  const kind = { id: 'kind', annotations: { name: DEPLOYMENT_KIND } };
  const isDeclared = world.swarm.store.view((tx) => tx.get('extension', kind.id)) !== undefined;
  if (!isDeclared) await world.swarm.put('extension', api.create(api.ExtensionSchema, kind));
  await world.swarm.put('resource', { ...resource, id: `of-${stack}` });
}

describe('the control connection', () => {
  test('restricts the history for the role view, whatever it asks for', async () => {
    await using run = await start();
    const { as, received } = run;
    await createClient(api.History, as('view')).readTimeline({ isRestricted: false }, CALL);
    expect(received).toMatchObject([{ isRestricted: true }]);
  });

  test.each(['view', 'deploy'])('lets %s only read what is not its own, without hidden values', async (role) => {
    await using run = await start();
    const { world, as, done } = run;
    await world.setUser('deploy', { stacks: ['other'] });
    await plantMarkers(world.swarm, world.clock.nowMs());
    await putDeployment(world, 'blog', ['failed']);
    await putDeployment(world, 'old', ['gone']);
    const { version } = world.swarm.store;
    const answers = new Map<string, unknown>();
    for (const method of SERVICES.flatMap(({ methods }) => methods)) {
      const answer = await done(call(as(role), method, FOREIGN)).catch((error: unknown) =>
        isSwarmError(error, Code.PERMISSION_DENIED) ? undefined : errorText(error),
      );
      if (answer !== undefined) answers.set(method.name, answer);
    }
    expect([...answers.keys()].sort().join(' ')).toBe(
      'Check CheckManagers CheckService ExplainTask GetConfig GetNetwork GetNode GetResource GetSecret GetService GetTask GetVolume HasRepository ListClusters ' +
        `ListConfigs ListCopies ListData ${role === 'deploy' ? 'ListInventory ' : ''}` +
        'ListNetworks ListNodes ListResources ListSecrets ListServiceStatuses ListServices ' +
        'ListTasks ListVolumes ReadChart ReadProxy ReadTimeline ReadUsage ReadUsageHistory ' +
        `${role === 'view' ? 'SearchLogs' : 'SettleWrite'} SubscribeLogs`,
    );
    // Only the labels of services, which proxies need.
    const markers = textOf([...answers.values()]).match(/MARKER[\w-]*/g);
    expect(new Set(markers)).toEqual(new Set(['MARKER-new-label', 'MARKER-old-label']));
    const { resources } = answers.get('ListResources') as api.ListResourcesResponse;
    expect(new Set(resources.map(({ kind }) => kind))).toEqual(new Set([DEPLOYMENT_KIND, 'com.swarmkit.cron.record']));
    expect(deploymentsIn(resources).map(({ reason }) => reason.slice(0, 19))).toEqual([
      'cannot use (hidden)',
      '(hidden)',
    ]);
    expect(world.swarm.store.version).toBe(version);
    expect(await world.audit(role)).toEqual(
      expect.arrayContaining(['cluster backup : refused', 'stack deploy blog: refused']),
    );
  });

  test('tells deploy only which of its ports are held, and where its volumes are', async () => {
    await using run = await start();
    const secret = { name: MARKER, project: MARKER };
    const inventory = bindService(api.Inventory, {
      listInventory: async ({ ports, volumes }) => {
        const holders = ports.map((port) => ({ port, container: MARKER, containerId: MARKER, program: MARKER }));
        const found = volumes.map((name) => ({ ...secret, name, device: MARKER }));
        return { nodes: [{ holders, volumes: found, containers: [secret], networks: [secret] }] };
      },
    });
    run.world.offered = [inventory];
    const query = { ports: [{ port: 22 }, { port: 8080 }], volumes: ['shop_db', 'blog_db'], compose: true };
    const { nodes } = await run.done(createClient(api.Inventory, run.as('deploy')).listInventory(query, CALL));
    expect(nodes).toMatchObject([{ holders: [{ port: { port: 8080 } }], volumes: [{ name: 'shop_db' }] }]);
    expect(textOf(nodes)).not.toContain(MARKER);
  });

  test('gives stored variables only to those who may deploy the stack, and logs no value', async () => {
    await using run = await start();
    const { world, as, done } = run;
    world.offered = [variablesService({ store: world.swarm.store, random: new SeededRandom(7) })];
    const [deploy, view] = [createClient(api.Variables, as('deploy')), createClient(api.Variables, as('view'))];
    const request = (name: string) => ({ stack: 'shop', set: [{ file: '.env', name, value: MARKER }] });
    await done(deploy.updateVariables(request('A'), CALL));
    expect((await done(deploy.readVariables({ stack: 'shop' }, CALL))).variables).toMatchObject(request('A').set);
    await expect(done(view.readVariables({ stack: 'shop' }, CALL))).rejects.toThrow('needs the role deploy');
    await expect(done(deploy.updateVariables(request('COMPOSE_FILE'), CALL))).rejects.toThrow('needs the role admin');
    expect(await world.audit('deploy')).toEqual(['variables update shop: ok', 'variables update shop: refused']);
  });

  test('tells deploy what has become of a write, and gives it no lease', async () => {
    await using run = await start();
    const { world, as, done } = run;
    const deps = { store: world.swarm.store, clock: world.clock, random: new SeededRandom(7) };
    const log = featureLog(undefined, 'coordination', SILENT_LOGGER);
    const createConfig = createClient(api.Control, world.swarm.channel).createConfig;
    world.offered = [bindService(api.Control, { createConfig }), ...coordinationParts({ ...deps, log }).services];
    const [deploy, view] = [createClient(api.Coordination, as('deploy')), createClient(api.Coordination, as('view'))];
    const attempt = { writer: 'w'.repeat(25), attempt: 1 };
    const spec = { annotations: { name: 'shop_settings', labels: inStack('shop') }, data: new Uint8Array([1]) };
    await done(
      createClient(api.Control, as('deploy')).createConfig({ spec }, { ...CALL, headers: headersOf(attempt) }),
    );
    expect((await done(deploy.settleWrite(attempt, CALL))).isApplied).toBe(true);
    await expect(done(view.settleWrite(attempt, CALL))).rejects.toThrow('needs the role deploy');
    const lease = { name: 'a', holder: 'a', ttlMs: 1_000 };
    await expect(done(deploy.takeLease(lease, CALL))).rejects.toThrow('needs the role admin');
  });

  test('shows deploy the records and revisions of its own stack in full', async () => {
    await using run = await start();
    await plantMarkers(run.world.swarm, run.world.clock.nowMs());
    await putDeployment(run.world, 'shop', ['gone']);
    const { resources } = await run.done(createClient(api.Control, run.as('deploy')).listResources({}, CALL));
    expect(resources.filter(({ kind }) => kind === 'com.swarmkit.stack.revision')).toHaveLength(2);
    expect(deploymentsIn(resources)).toMatchObject([{ reason: expect.stringContaining(MARKER) }]);
  });

  test("hides an admin's registry login from deploy, and keeps it through an update and a deployment", async () => {
    await using run = await start();
    const { as, done } = run;
    const [admin, deploy] = [createClient(api.Control, as('admin')), createClient(api.Control, as('deploy'))];
    const runtime = { case: 'container', value: { image: 'a', pullOptions: { registryAuth: 'sesame' } } } as const;
    const mode = { case: 'replicated', value: { replicas: 1n } } as const;
    const spec = { annotations: { name: 'shop_web', labels: inStack('shop') }, task: { runtime }, mode };
    const serviceId = (await done(admin.createService({ spec }, CALL))).service?.id ?? '';
    await run.world.runTask('shop_web');
    const { service } = await done(deploy.getService({ serviceId }, CALL));
    const changed = service?.spec && withLabels(service.spec, { team: 'red' });
    const updated = await done(
      deploy.updateService({ serviceId, serviceVersion: service?.meta?.version, spec: changed }, CALL),
    );
    const lists = await done(Promise.all([deploy.listServices({}, CALL), deploy.listTasks({}, CALL)]));
    expect(textOf([service, updated, lists])).not.toContain('sesame');
    expect(textOf((await done(admin.getService({ serviceId }, CALL))).service?.spec)).toMatch(/red.*sesame/);
    const declared = { items: [{ object: { case: 'service', value: changed ?? {} } } as const] };
    await done(
      createClient(api.Deployments, as('deploy')).deployStack(ReadableStream.from([{ stack: 'shop', declared }]), CALL),
    );
    expect(textOf(run.received)).toContain('sesame');
  });

  test.each(['admin', 'deploy'])('deploys in the name of %s, whomever the request names', async (user) => {
    await using run = await start();
    const { world, received, done } = run;
    const client = createClient(api.Deployments, run.as(user));
    const parts = () => ReadableStream.from([{ stack: 'shop', user: 'ann' }, { user: 'bob' }, {}]);
    await done(client.planStack(parts(), CALL));
    await done(client.deployStack(parts(), CALL));
    await done(client.planRollback({ stack: 'shop', user: 'ann' }, CALL));
    await done(client.rollbackStack({ stack: 'shop', user: 'ann' }, CALL));
    expect(received).toMatchObject(Array.from({ length: 8 }, () => ({ user })));
    expect(await world.audit(user)).toEqual(['stack deploy shop: ok', 'stack rollback shop: ok']);
  });

  test.each(['stop', 'start', 'restart'] as const)('lets deploy %s only its own stack, and view none', async (verb) => {
    await using run = await start();
    const send = (user: string, stack: string) =>
      run.done(createClient(api.Deployments, run.as(user))[`${verb}Stack`]({ stack, user: 'ann' }, CALL));
    await expect(send('view', 'shop')).rejects.toThrow('needs the role deploy');
    await expect(send('deploy', 'blog')).rejects.toThrow('--stack-add blog');
    await send('deploy', 'shop');
    expect(run.received).toMatchObject([{ stack: 'shop', user: 'deploy' }]);
    expect(await run.world.audit('deploy')).toContain(`stack ${verb} shop: ok`);
  });

  test("refuses deploy another stack and claims in any message, and logs a plan's refusal", async () => {
    await using run = await start();
    const { world, received, done } = run;
    const client = createClient(api.Deployments, run.as('deploy'));
    const parts = (second: object) => ReadableStream.from([{ stack: 'shop' }, second]);
    await expect(done(client.deployStack(parts({ stack: 'blog' }), CALL))).rejects.toThrow('--stack-add blog');
    await expect(done(client.planStack(parts({ claims: { a: 'b' } }), CALL))).rejects.toThrow('needs the role admin');
    expect(received).toEqual([]);
    run.refusal.step = api.PlannedStep_Action.REFUSE;
    await done(client.planStack(parts({}), CALL));
    expect(await world.audit('deploy')).toEqual([
      'stack deploy shop: refused',
      'stack plan shop: refused',
      'stack plan shop: refused',
    ]);
  });

  test('logs who reads the join tokens or builds, once a minute', async () => {
    await using run = await start();
    const { world, done } = run;
    await plantMarkers(world.swarm, world.clock.nowMs());
    const work = async (): Promise<void> => {
      await done(createClient(api.Control, run.as('admin')).listClusters({}, CALL));
      for (const route of ['GET /swarm', 'POST /session', 'POST /grpc', 'POST /grpc']) await world.ask('admin', route);
    };
    const lines = ['join-token read : ok', 'image build : passed to the engine'];
    await work();
    expect(await world.audit('admin')).toEqual(lines);
    await world.clock.advance(60_000);
    await work();
    expect(await world.audit('admin')).toEqual([...lines, ...lines]);
  });
});
