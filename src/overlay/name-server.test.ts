import { decode, encode } from 'dns-packet';
import { describe, expect, it } from 'vitest';

import { create, gossip } from '../api/index.js';
import { SILENT_LOGGER } from '../base/index.js';
import { SeededRandom } from '../sim/index.js';
import { testEndpoint, testPlan, testSpec } from './facts.test-helper.js';
import { NameServer } from './name-server.js';
import { NetworkNames } from './names.js';
import type { LocalTask } from './node-spec.js';
import type { OverlayPlan } from './plan.js';
import { wantedContainers } from './wanted-containers.js';

const [BLUE, AMBER] = [testPlan('blue', 1), testPlan('amber', 2)];
/** Other name servers are named after their response codes. All others do not answer. */
const CODES: Readonly<Record<string, number>> = { good: 0, failing: 2, denying: 3, refusing: 5 };

interface Setting {
  readonly plans?: readonly OverlayPlan[];
  /** The number of tasks of `web` in each network. */
  readonly tasks?: number;
  readonly asker?: Partial<LocalTask>;
  readonly isEngineAway?: boolean;
  /** The address that the engine answers with. */
  readonly ofEngine?: string;
  /** The size of datagrams that the client accepts. */
  readonly bytes?: number;
}

/** Asks as `web.5`, beside `web.6` that is starting. `asked` lists those to whom the question was passed. */
async function ask(
  name: string,
  { plans = [BLUE], tasks = 1, asker, isEngineAway = false, ofEngine, bytes }: Setting = {},
) {
  const spec = testSpec(plans);
  const endpoints = [
    ...plans.map((plan) => testEndpoint(plan, 5, asker)),
    testEndpoint(BLUE, 6, { state: 'starting' }),
  ];
  const asked: string[] = [];
  const pass = async (to: string, flags = CODES[to]) => {
    asked.push(to);
    const answers = to === 'engine' && ofEngine ? [{ type: 'A' as const, name, data: ofEngine }] : [];
    return flags === undefined ? undefined : encode({ type: 'response', flags, answers });
  };
  const record = (id: string, at: number) =>
    create(gossip.EndpointRecordSchema, {
      serviceName: 'web',
      taskAliases: [`host-${id}`],
      endpointIp: `10.0.${id === 'blue' ? 1 : 2}.${at + 10}`,
    });
  let hasWaited = false;
  const server = new NameServer({
    machine: {
      askEngine: async () => (isEngineAway ? 'away' : pass('engine', 0)),
      askServer: (host) => pass(host),
      nameServers: async () => ['good'],
    },
    random: new SeededRandom(1),
    log: SILENT_LOGGER,
    spec: () => spec,
    local: () => wantedContainers({ spec, views: new Map() }, endpoints).names,
    view: (id) => ({
      isSynced: true,
      names: new NetworkNames(
        id,
        Array.from({ length: tasks }, (_, at) => record(id, at)),
      ),
    }),
    until: async () => (hasWaited = true),
  });
  const additionals = bytes === undefined ? [] : [{ type: 'OPT', name: '.', udpPayloadSize: bytes } as never];
  const type = name.endsWith('.arpa') ? 'PTR' : 'A';
  const message = encode({ type: 'query', id: 7, questions: [{ type, name }], additionals });
  const answer = await server.answer({ network: 'blue', server: '10.0.1.1', asker: '10.0.1.5', way: 'udp', message });
  return { ...decode(answer ?? Buffer.alloc(0)), size: answer?.length, asked, hasWaited };
}

describe('the name server', () => {
  it('truncates long answers and keeps the addresses that fit', async () => {
    const { answers, flag_tc: isCut, id, size } = await ask('tasks.web', { tasks: 40 });
    expect({ isCut, id }).toEqual({ isCut: true, id: 7 });
    expect(answers).toHaveLength(30);
    expect(size).toBeLessThanOrEqual(512);
    expect(answers?.every(({ name }) => name === 'tasks.web')).toBe(true);
  });

  it('sends larger datagrams to clients that accept them, up to 1,232 bytes', async () => {
    const all = await ask('tasks.web', { tasks: 40, bytes: 4_096 });
    expect(all).toMatchObject({ flag_tc: false, additionals: [{ type: 'OPT', udpPayloadSize: 1_232 }] });
    expect(all.answers).toHaveLength(40);
    const cut = await ask('tasks.web', { tasks: 100, bytes: 4_096 });
    expect(cut.flag_tc).toBe(true);
    expect(cut.size).toBeLessThanOrEqual(1_232);
    expect((await ask('tasks.web', { tasks: 100, bytes: 100 })).answers).toHaveLength(29);
  });

  it.each([
    ['in the order of their names', 'web', AMBER, '10.0.2.10'],
    ['that are internal last', 'web', { ...AMBER, isInternal: true }, '10.0.1.10'],
    ['by the end of the name', 'web.blue', AMBER, '10.0.1.10'],
  ])('searches networks %s', async (_, name, other, data) => {
    expect(await ask(name, { plans: [BLUE, other] })).toMatchObject({ answers: [{ data }], asked: [] });
  });

  it.each([
    ['me.BLUE', { serviceId: '', state: 'starting' }, true],
    ['web.blue', { serviceId: '', state: 'starting' }, false],
    ['books.example', { serviceId: '', state: 'starting' }, false],
    ['me.blue', { serviceId: '', state: 'ready' }, false],
    ['me.blue', { state: 'starting' }, false],
  ] as const)("waits only for what may be a new plain container's name: %s from %j", async (name, asker, hasWaited) => {
    expect(await ask(name, { asker })).toMatchObject({ hasWaited });
  });

  it('passes other names to the engine, unless it is away', async () => {
    expect((await ask('books.example')).asked).toEqual(['engine']);
    expect((await ask('books.example', { isEngineAway: true })).asked).toEqual(['good']);
  });

  it.each([
    [['refusing', 'failing', 'silent', 'good', 'denying'], 4, 'NOERROR'],
    [['denying', 'good'], 1, 'NXDOMAIN'],
    [['silent', 'refusing'], 2, 'SERVFAIL'],
  ])('asks of the servers %j the first %i, and answers %s', async (nameServers, count, rcode) => {
    const answer = await ask('books.example', { asker: { nameServers }, isEngineAway: true });
    expect(answer).toMatchObject({ rcode, asked: nameServers.slice(0, count) });
  });

  it('asks nobody outside for a container whose networks are all internal', async () => {
    const internal = { ...BLUE, isInternal: true };
    expect(await ask('books.example', { plans: [internal], isEngineAway: true })).toMatchObject({
      rcode: 'SERVFAIL',
      asked: [],
    });
    expect((await ask('books.example', { plans: [internal, AMBER], isEngineAway: true })).asked).toEqual(['good']);
  });

  it('hides a task that is not ready from all but itself', async () => {
    expect(await ask('web.6')).toMatchObject({ rcode: 'NXDOMAIN', asked: [] });
    expect((await ask('web.5', { asker: { state: 'starting' } })).asked).toEqual(['engine']);
  });
});

describe('in a network that the swarm has added, the name server', () => {
  const sharing = (plan = BLUE): Partial<LocalTask> => ({
    attachments: [{ ...testEndpoint(plan, 5).owner.attachment, added: true }],
  });

  it.each(['web', 'tasks.web', 'web.blue', 'tasks.web.blue', 'host-blue'])('does not find %s', async (name) => {
    expect((await ask(name)).answers).toHaveLength(1);
    expect((await ask(name, { asker: sharing() })).answers).toEqual([]);
  });

  it("lets nobody tell the name of another task's address", async () => {
    const name = '6.1.0.10.in-addr.arpa';
    expect((await ask(name)).answers).toMatchObject([{ data: 'web.6.blue' }]);
    expect(await ask(name, { asker: sharing() })).toMatchObject({ answers: [], asked: [] });
    expect((await ask('1.2.0.192.in-addr.arpa', { asker: sharing() })).asked).toEqual(['engine']);
  });

  it.each(['web', 'host-blue'])("finds %s in the task's own network first, even an internal one", async (name) => {
    const plans = [{ ...BLUE, isInternal: true }, AMBER];
    expect((await ask(name, { plans, asker: sharing(AMBER) })).answers).toMatchObject([{ data: '10.0.1.10' }]);
  });

  it.each([
    ['10.0.1.9', ['engine', 'good'], []],
    ['10.0.1.5', ['engine'], [{ data: '10.0.1.5' }]],
    ['192.0.2.1', ['engine'], [{ data: '192.0.2.1' }]],
  ])('asks outside only if the engine names another container there: %s', async (ofEngine, asked, answers) => {
    expect(await ask('books.example', { asker: sharing(), ofEngine })).toMatchObject({ asked, answers });
  });
});
