import { create } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import {
  AssignmentChange_AssignmentAction as Action,
  AssignmentsMessage_Type as MessageType,
  ConfigSchema,
  SecretSchema,
  TaskSpecSchema,
  TaskState,
  TaskStatusSchema,
  isTerminal,
  taskState,
  type AssignmentsMessage,
  type Secret,
  type SecretAnswer,
  type SecretDrivers,
  type Task,
} from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { by } from '../../store/index.js';
import { DispatcherFixture, Reader, nodeNamed, taskOn } from './testing/fixture.test-helper.js';

const NODES = ['n1', 'n2'] as const;
const SECRETS = ['plain1', 'plain2', 'shared', 'own', 'failing'] as const;
const CONFIGS = ['config1', 'config2'] as const;

/** Secret drivers for tests: `shared` has one value for all tasks, `own` one for each task, `failing` none. */
class TestDrivers implements SecretDrivers {
  readonly asked: string[] = [];
  /** Tests replace it to delay the answers. */
  gate: Promise<void> = Promise.resolve();

  async exists(): Promise<boolean> {
    return true;
  }

  async get({ annotations }: NonNullable<Secret['spec']>, task: Task): Promise<SecretAnswer> {
    const name = annotations?.name ?? '';
    this.asked.push(`${name} ${task.id}`);
    await this.gate;
    if (name === 'failing') throw new SwarmError(Code.UNAVAILABLE, 'sealed');
    return { value: new TextEncoder().encode(`${name} for ${task.id}`), doNotReuse: name === 'own' };
  }
}

/** What an agent has after applying every message. */
class Receiver {
  readonly secrets = new Map<string, string>();
  readonly configs = new Set<string>();
  readonly tasks = new Map<string, Task>();
  /** Every secret and config that it ever received. */
  readonly received = new Set<string>();

  apply(message: AssignmentsMessage): void {
    if (message.type === MessageType.COMPLETE) {
      this.secrets.clear();
      this.configs.clear();
      this.tasks.clear();
    }
    for (const { assignment, action } of message.changes) {
      const item = assignment?.item;
      const remove = action === Action.REMOVE;
      if (item?.case === 'secret') {
        if (remove) this.secrets.delete(item.value.id);
        else this.secrets.set(item.value.id, new TextDecoder().decode(item.value.spec?.data));
        if (!remove) this.received.add(`secret:${item.value.id}`);
      } else if (item?.case === 'config') {
        if (remove) this.configs.delete(item.value.id);
        else this.configs.add(item.value.id);
        if (!remove) this.received.add(`config:${item.value.id}`);
      } else if (item?.case === 'task') {
        if (remove) this.tasks.delete(item.value.id);
        else this.tasks.set(item.value.id, item.value);
      }
    }
  }
}

class World {
  readonly drivers = new TestDrivers();
  readonly fixture = new DispatcherFixture(new SimClock(), new SeededRandom(5), {}, {}, this.drivers);
  readonly receivers = new Map<string, Receiver>(NODES.map((id) => [id, new Receiver()]));
  readonly #streams = new Map<string, Reader<AssignmentsMessage>>();
  readonly #sessions = new Map<string, string>();
  readonly #applied = new Map<string, number>();

  async start(): Promise<void> {
    await this.fixture.start(...NODES.map((id) => nodeNamed(id)));
    for (const id of SECRETS) {
      const driver = id.startsWith('plain') ? {} : { driver: { name: 'vault' } };
      await this.fixture.put('secret', create(SecretSchema, { id, spec: { annotations: { name: id }, ...driver } }));
    }
    for (const id of CONFIGS)
      await this.fixture.put('config', create(ConfigSchema, { id, spec: { annotations: { name: id } } }));
    for (const id of NODES) await this.connect(id);
  }

  /** Opens a new session and stream for a node, and drops the previous ones. */
  async connect(nodeId: string): Promise<void> {
    this.#streams.get(nodeId)?.cancel();
    // Registrations in quick succession are refused. Heartbeats keep the other node alive meanwhile.
    await this.fixture.clock.advance(9_000);
    for (const [other, id] of this.#sessions) {
      if (other !== nodeId)
        await this.fixture.as(other).heartbeat({ sessionId: id }, { signal: new AbortController().signal });
    }
    const sessionId = await this.fixture.register(nodeId);
    this.#sessions.set(nodeId, sessionId);
    const reader = new Reader((signal) => this.fixture.as(nodeId).assignments({ sessionId }, { signal })).start();
    this.#streams.set(nodeId, reader);
    this.#applied.set(nodeId, 0);
    await this.settle();
  }

  async settle(): Promise<void> {
    await this.fixture.clock.advance(1);
    for (const [nodeId, reader] of this.#streams) {
      for (const message of reader.messages.slice(this.#applied.get(nodeId))) this.receiver(nodeId).apply(message);
      this.#applied.set(nodeId, reader.messages.length);
    }
  }

  receiver(nodeId: string): Receiver {
    return this.receivers.get(nodeId) as Receiver;
  }

  task(nodeId: string, id: string, secrets: readonly string[], configs: readonly string[] = []): Task {
    const value = {
      secrets: secrets.map((secretId) => ({ secretId, secretName: secretId })),
      configs: configs.map((configId) => ({ configId, configName: configId })),
    };
    return { ...taskOn(nodeId, id), spec: create(TaskSpecSchema, { runtime: { case: 'container', value } }) };
  }

  async setState(id: string, state: TaskState): Promise<void> {
    await this.fixture.change('task', id, (task) => ({ ...task, status: create(TaskStatusSchema, { state }) }));
    await this.settle();
  }

  /** Secrets and configs that the live tasks of a node use, by the ids under which they are sent. */
  needed(nodeId: string): string[] {
    const live = this.fixture.store
      .view((tx) => tx.find('task', by.node(nodeId)))
      .filter((task) => !isTerminal(taskState(task)));
    return uses(live);
  }
}

function uses(tasks: readonly Task[]): string[] {
  const found = tasks.flatMap(({ id, spec }) => {
    if (spec?.runtime.case !== 'container') return [];
    const { secrets, configs } = spec.runtime.value;
    return [
      ...secrets
        .filter(({ secretId }) => secretId !== 'failing')
        .map(({ secretId }) => `secret:${secretId}${secretId === 'own' ? `.${id}` : ''}`),
      ...configs.map(({ configId }) => `config:${configId}`),
    ];
  });
  return [...new Set(found)].sort();
}

function held({ secrets, configs }: Receiver): string[] {
  return [...[...secrets.keys()].map((id) => `secret:${id}`), ...[...configs].map((id) => `config:${id}`)].sort();
}

const operation = fc.oneof(
  fc.record({
    kind: fc.constant('create' as const),
    node: fc.constantFrom(...NODES),
    secrets: fc.subarray([...SECRETS]),
    configs: fc.subarray([...CONFIGS]),
  }),
  fc.record({
    kind: fc.constant('state' as const),
    task: fc.nat(),
    state: fc.constantFrom(TaskState.RUNNING, TaskState.COMPLETE, TaskState.FAILED, TaskState.ORPHANED),
  }),
  fc.record({ kind: fc.constant('remove' as const), task: fc.nat() }),
  fc.record({ kind: fc.constant('reconnect' as const), node: fc.constantFrom(...NODES) }),
);

describe('secrets and configs', () => {
  it('are only on nodes with tasks that use them', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(operation, { maxLength: 25 }), async (operations) => {
        const world = new World();
        await world.start();
        const created: Task[] = [];
        for (const [at, each] of operations.entries()) {
          const chosen = 'task' in each ? created[each.task % Math.max(1, created.length)] : undefined;
          const exists =
            chosen !== undefined && world.fixture.store.view((tx) => tx.get('task', chosen.id)) !== undefined;
          if (each.kind === 'create') {
            const task = world.task(each.node, `t${at}`, each.secrets, each.configs);
            created.push(task);
            await world.fixture.put('task', task);
          } else if (each.kind === 'reconnect') await world.connect(each.node);
          else if (exists && each.kind === 'state') {
            if (!isTerminal(taskState(world.fixture.get('task', chosen.id))))
              await world.setState(chosen.id, each.state);
          } else if (exists) await world.fixture.store.update((tx) => tx.remove('task', chosen.id));
          await world.settle();
          for (const node of NODES) expect(held(world.receiver(node))).toEqual(world.needed(node));
        }
        for (const node of NODES) {
          const ever = uses(created.filter(({ nodeId }) => nodeId === node));
          expect(ever).toEqual(expect.arrayContaining([...world.receiver(node).received]));
        }
        await world.fixture.stop();
      }),
      { numRuns: 60 },
    );
  });

  it('are all there again, and no others, for a node that lost its session', async () => {
    const world = new World();
    await world.start();
    await world.fixture.put('task', world.task('n1', 'a', ['plain1', 'shared'], ['config1']));
    await world.fixture.put('task', world.task('n1', 'b', ['plain2']));
    await world.settle();
    expect(held(world.receiver('n1'))).toEqual(['config:config1', 'secret:plain1', 'secret:plain2', 'secret:shared']);
    await world.setState('b', TaskState.FAILED);
    await world.connect('n1');
    expect(held(world.receiver('n1'))).toEqual(['config:config1', 'secret:plain1', 'secret:shared']);
    expect(world.receiver('n2').received.size).toBe(0);
    await world.fixture.stop();
  });
});

describe('a secret of a driver', () => {
  it('is asked for once while tasks of a node use it, and again after the last has gone', async () => {
    const world = new World();
    await world.start();
    for (const id of ['a', 'b']) await world.fixture.put('task', world.task('n1', id, ['shared']));
    await world.settle();
    expect(world.receiver('n1').secrets.get('shared')).toBe('shared for a');
    expect(world.drivers.asked).toEqual(['shared a']);
    for (const id of ['a', 'b']) await world.setState(id, TaskState.COMPLETE);
    expect(held(world.receiver('n1'))).toEqual([]);
    await world.fixture.put('task', world.task('n1', 'c', ['shared']));
    await world.settle();
    expect(world.receiver('n1').secrets.get('shared')).toBe('shared for c');
    await world.fixture.stop();
  });

  it('that must not be used again goes to each task under an id of its own', async () => {
    const world = new World();
    await world.start();
    for (const id of ['a', 'b', 'c']) await world.fixture.put('task', world.task('n1', id, ['own']));
    await world.settle();
    expect([...world.receiver('n1').secrets]).toEqual([
      ['own.a', 'own for a'],
      ['own.b', 'own for b'],
      ['own.c', 'own for c'],
    ]);
    await world.setState('b', TaskState.FAILED);
    expect([...world.receiver('n1').secrets.keys()]).toEqual(['own.a', 'own.c']);
    await world.fixture.stop();
  });

  it('that is not available is requested once, and its task is sent without it', async () => {
    const world = new World();
    await world.start();
    for (const id of ['a', 'b']) await world.fixture.put('task', world.task('n1', id, ['failing', 'plain1']));
    await world.setState('a', TaskState.RUNNING);
    expect([...world.receiver('n1').tasks.keys()]).toEqual(['a', 'b']);
    expect(held(world.receiver('n1'))).toEqual(['secret:plain1']);
    expect(world.drivers.asked.filter((each) => each === 'failing a')).toHaveLength(1);
    await world.fixture.stop();
  });

  it('that takes its time holds up no other node', async () => {
    const world = new World();
    await world.start();
    const gate = Promise.withResolvers<void>();
    world.drivers.gate = gate.promise;
    await world.fixture.put('task', world.task('n1', 'slow', ['shared']));
    await world.fixture.put('task', world.task('n2', 'quick', ['plain1']));
    await world.settle();
    expect([...world.receiver('n1').tasks.keys()]).toEqual([]);
    expect([...world.receiver('n2').tasks.keys()]).toEqual(['quick']);
    gate.resolve();
    await world.settle();
    expect([...world.receiver('n1').tasks.keys()]).toEqual(['slow']);
    expect(held(world.receiver('n1'))).toEqual(['secret:shared']);
    await world.fixture.stop();
  });
});
