import { describe, expect, it } from 'vitest';

import { parseExposition } from '../../../test/support/monitoring/exposition.js';
import { Control, Health, HealthCheckResponse_ServingStatus, TaskState, Watch } from '../../api/index.js';
import { Code, SILENT_LOGGER, SwarmError } from '../../base/index.js';
import { LONE_LEADER_STATUS, type GroupStatus } from '../../consensus/group/index.js';
import { bindService, createClient, LocalChannel } from '../../rpc/index.js';
import { SimClock } from '../../sim/index.js';
import { MemoryStore } from '../../store/index.js';
import { sampleObject } from '../../store/objects.test-helper.js';
import { Histogram, ManagerMetrics, renderReadings, RpcMetrics, type Reading } from './index.js';

const CALL = { signal: new AbortController().signal };

const GROUP: GroupStatus = {
  ...LONE_LEADER_STATUS,
  term: 7n,
  committedIndex: 40n,
  appliedIndex: 39n,
  lastIndex: 41n,
  snapshotIndex: 30n,
  members: [true, false].map((reachable, at) => ({
    raftId: BigInt(at + 1),
    nodeId: `n${at}`,
    addr: `n${at}:1`,
    leader: at === 0,
    reachable,
    program: 'ours' as const,
    matchIndex: undefined,
  })),
};

const values = (readings: readonly Reading[], name: string): Record<string, number> =>
  Object.fromEntries(
    readings
      .filter((reading) => reading.name === name)
      .map(({ suffix = '', labels, value }) => [suffix + Object.values(labels).join(' '), value]),
  );

describe('Histogram', () => {
  it('counts durations up to each bound, itself included', () => {
    const histogram = new Histogram('h_seconds', 'H', { a: 'b' }, [0.01, 0.1]);
    for (const ms of [0, 10, 10.5, 100, 5_000]) histogram.observe(ms);
    expect(values(histogram.readings(), 'h_seconds')).toEqual({
      '_bucketb 0.01': 2,
      '_bucketb 0.1': 4,
      '_bucketb +Inf': 5,
      _sumb: 5.1205,
      _countb: 5,
    });
  });
});

describe('renderReadings', () => {
  it('writes each name once with its type, then its series, with what is special escaped', () => {
    const readings: readonly Reading[] = [
      { name: 'a', help: 'one\\\nhelp', labels: { x: 'say "\\"\n' }, value: 1.5 },
      { name: 'b_total', help: 'B', labels: {}, value: 3, type: 'counter' },
      { name: 'a', help: 'one\\\nhelp', labels: { x: 'y', z: '' }, value: Number.POSITIVE_INFINITY },
    ];
    expect(renderReadings(readings)).toBe(
      [
        '# HELP a one\\\\\\nhelp',
        '# TYPE a gauge',
        'a{x="say \\"\\\\\\"\\n"} 1.5',
        'a{x="y",z=""} +Inf',
        '# HELP b_total B',
        '# TYPE b_total counter',
        'b_total 3',
        '',
      ].join('\n'),
    );
  });
});

describe('RpcMetrics', () => {
  function world() {
    const clock = new SimClock();
    const metrics = new RpcMetrics({ clock });
    const services = [
      bindService(Health, {
        check: async ({ service }) => {
          if (service === 'wrong') throw new SwarmError(Code.NOT_FOUND, 'unknown service');
          if (service === 'broken') throw new Error('a bug');
          await new Promise<void>((resolve) => void clock.setTimer(20, resolve));
          return { status: HealthCheckResponse_ServingStatus.SERVING };
        },
      }),
      bindService(Watch, {
        async *watch(_request, { signal }) {
          yield {};
          yield {};
          await new Promise<void>((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
        },
      }),
      bindService(Control, {}),
    ].map((service) => metrics.measured(service));
    return { clock, metrics, channel: new LocalChannel(services, () => undefined) };
  }

  it('counts calls by method and code, and times them', async () => {
    const { clock, metrics, channel } = world();
    const health = createClient(Health, channel);
    const good = health.check({}, CALL);
    await clock.advance(20);
    await good;
    for (const service of ['wrong', 'broken']) await expect(health.check({ service }, CALL)).rejects.toThrow();
    const of = (name: string, labels: object): number | undefined =>
      metrics
        .readings()
        .find(
          (reading) =>
            reading.name + (reading.suffix ?? '') === name &&
            Object.entries({ grpc_method: 'Check', ...labels }).every(([key, value]) => reading.labels[key] === value),
        )?.value;
    const service = { grpc_service: 'docker.swarmkit.v1.Health', grpc_type: 'unary' };
    expect(of('grpc_server_started_total', service)).toBe(3);
    expect(of('grpc_server_handled_total', { grpc_code: 'OK' })).toBe(1);
    expect(of('grpc_server_handled_total', { grpc_code: 'NotFound' })).toBe(1);
    expect(of('grpc_server_handled_total', { grpc_code: 'Unknown' })).toBe(1);
    expect(of('grpc_server_msg_received_total', {})).toBe(3);
    expect(of('grpc_server_msg_sent_total', {})).toBe(1);
    expect(of('grpc_server_handling_seconds_count', {})).toBe(3);
    expect(of('grpc_server_handling_seconds_bucket', { le: '0.01' })).toBe(2);
    expect(of('grpc_server_handling_seconds_bucket', { le: '0.025' })).toBe(3);
    expect(of('grpc_server_started_total', { grpc_method: 'Watch', grpc_type: 'server_stream' })).toBe(0);
  });

  it('counts the messages of streams, and cancelled streams as Canceled', async () => {
    const { metrics, channel } = world();
    const controller = new AbortController();
    const messages = createClient(Watch, channel).watch({}, { signal: controller.signal })[Symbol.asyncIterator]();
    await messages.next();
    await messages.next();
    const waiting = messages.next();
    controller.abort(new SwarmError(Code.CANCELED, 'enough'));
    await expect(waiting).rejects.toMatchObject({ code: Code.CANCELED });
    const watch = metrics.readings().filter(({ labels, value }) => labels['grpc_method'] === 'Watch' && value > 0);
    expect(
      watch
        .filter(({ type }) => type === 'counter')
        .map(({ name, labels, value }) => [name, labels['grpc_code'], value]),
    ).toEqual([
      ['grpc_server_started_total', undefined, 1],
      ['grpc_server_handled_total', 'Canceled', 1],
      ['grpc_server_msg_received_total', undefined, 1],
      ['grpc_server_msg_sent_total', undefined, 2],
    ]);
  });
});

describe('ManagerMetrics', () => {
  function world() {
    const clock = new SimClock();
    const metrics = new ManagerMetrics({ clock });
    const store = new MemoryStore({}, { clock, meter: metrics.storeMeter });
    const figures = { group: GROUP, proposalsWaiting: 4, sessions: 2, watchers: 1 };
    const readings = () => metrics.readings(figures, store);
    const count = (name: string) => values(readings(), name)['_count'];
    return { clock, metrics, store, readings, count };
  }

  it('returns all metrics in valid Prometheus text format', async () => {
    const { metrics, store, readings } = world();
    metrics.collector({ store, log: SILENT_LOGGER });
    await store.update((tx) => tx.create('secret', sampleObject.secret('s', 'a')));
    const families = parseExposition(renderReadings(readings()));
    const stock = [
      'swarm_manager_nodes',
      'swarm_manager_tasks_total',
      'swarm_manager_services_total',
      'swarm_manager_networks_total',
      'swarm_manager_secrets_total',
      'swarm_manager_configs_total',
      'swarm_manager_leader',
      'swarm_dispatcher_scheduling_delay_seconds',
      'swarm_raft_transaction_latency_seconds',
      'swarm_raft_snapshot_latency_seconds',
      'swarm_store_write_tx_latency_seconds',
      'swarm_store_read_tx_latency_seconds',
      'swarm_store_batch_latency_seconds',
    ];
    for (const name of stock) expect(families.has(name), name).toBe(true);
    const value = (name: string) => families.get(name)?.samples.map((sample) => sample.value);
    expect(value('swarm_raft_term')).toEqual([7]);
    expect(value('swarm_raft_has_leader')).toEqual([1]);
    expect([value('swarm_raft_members'), value('swarm_raft_members_reachable')]).toEqual([[2], [1]]);
    expect(value('swarm_raft_proposals_waiting')).toEqual([4]);
    expect(value('swarm_raft_applied_index')).toEqual([39]);
    expect([value('swarm_dispatcher_sessions'), value('swarm_watch_streams')]).toEqual([[2], [1]]);
    expect(families.get('swarm_store_objects')?.samples.find(({ labels }) => labels['table'] === 'secret')?.value).toBe(
      1,
    );
  });

  it('times what the store does, but not what fails', async () => {
    const { store, count } = world();
    await store.update((tx) => tx.create('secret', sampleObject.secret('s', 'a')));
    await store.batch((batch) => batch.update((tx) => tx.create('secret', sampleObject.secret('t', 'b'))));
    await expect(store.update((tx) => tx.remove('secret', 'x'))).rejects.toThrow();
    expect(count('swarm_store_write_tx_latency_seconds')).toBe(1);
    expect(count('swarm_store_batch_latency_seconds')).toBe(1);
    const before = count('swarm_store_read_tx_latency_seconds') ?? 0;
    store.view(() => undefined);
    // Reading the metrics reads the store, too.
    expect(count('swarm_store_read_tx_latency_seconds')).toBe(before + 2);
  });

  it('times proposals until they are committed, and leaves out those that are lost', async () => {
    const { clock, metrics, readings } = world();
    const outcomes: { committed(index: bigint): void; lost(error: SwarmError): void }[] = [];
    const proposer = metrics.timed({
      headIndex: () => 9n,
      propose: (_actions, outcome) => void outcomes.push(outcome),
    });
    const told: unknown[] = [];
    const outcome = {
      committed: (index: bigint) => told.push(index),
      lost: (error: SwarmError) => told.push(error.code),
    };
    for (let at = 0; at < 2; at++) proposer.propose(new Uint8Array(), outcome);
    await clock.advance(30);
    outcomes[0]?.committed(10n);
    outcomes[1]?.lost(new SwarmError(Code.UNAVAILABLE, 'lost'));
    expect([proposer.headIndex(), ...told]).toEqual([9n, 10n, Code.UNAVAILABLE]);
    const latency = values(readings(), 'swarm_raft_transaction_latency_seconds');
    expect([latency['_count'], latency['_sum']]).toEqual([1, 0.03]);
  });

  it('times assignments until the node first reports', async () => {
    const { clock, metrics, store, readings } = world();
    const controller = new AbortController();
    const running = metrics.collector({ store, log: SILENT_LOGGER }).run(controller.signal);
    await clock.settle();
    const set = async (id: string, state: TaskState): Promise<void> => {
      await store.update((tx) => {
        const task = { ...sampleObject.task(id, id), status: { ...sampleObject.task(id, id).status!, state } };
        if (tx.get('task', id) === undefined) tx.create('task', task);
        else tx.update('task', { ...task, meta: tx.get('task', id)?.meta });
      });
      await clock.settle();
    };
    await set('a', TaskState.PENDING);
    for (const id of ['a', 'b', 'gone']) await set(id, TaskState.ASSIGNED);
    await clock.advance(200);
    await set('a', TaskState.ACCEPTED);
    await set('a', TaskState.RUNNING);
    await store.update((tx) => tx.remove('task', 'gone'));
    await clock.settle();
    const lag = values(readings(), 'swarm_dispatcher_assignment_lag_seconds');
    expect([lag['_count'], lag['_sum']]).toEqual([1, 0.2]);
    controller.abort(new Error('stopped by the test'));
    await running;
  });
});
