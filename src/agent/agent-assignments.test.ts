import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import {
  ConfigSchema,
  Mount_Type,
  SecretSchema,
  TaskSchema,
  TaskState,
  TasksMessageSchema,
  VolumeAssignmentSchema,
} from '../api/index.js';
import { Code, SILENT_LOGGER, SwarmError } from '../base/index.js';
import { newTask, world } from '../sim/agent-world.test-helper.js';
import { SimCsiStorage } from '../sim/index.js';
import { change, taskItem } from './fake-dispatcher.test-helper.js';
import { Reporter } from './reporter.js';

describe('assignments', () => {
  it('run a task through all its states', async () => {
    const { dispatcher, start, clock, executor } = world({ containerStatus: true });
    executor.trace = [];
    dispatcher.complete = [taskItem(newTask('t'))];
    await start().agent.ready;
    await clock.settle();
    expect(dispatcher.statuses.get('t')).toMatchObject({
      state: TaskState.RUNNING,
      message: 'started',
      err: '',
      appliedBy: 'manager',
      runtimeStatus: { case: 'container', value: { containerId: 'sim-t', pid: 1 } },
    });
    expect(executor.trace).toEqual(['prepare t', 'start t', 'wait t']);
    dispatcher.send(change(taskItem(newTask('t', { desiredState: TaskState.SHUTDOWN }))));
    await clock.settle();
    expect(dispatcher.state('t')).toBe('SHUTDOWN');
    expect(executor.running()).toEqual([]);
    dispatcher.send(change(taskItem(newTask('t')), true));
    await clock.settle();
    expect(executor.present()).toEqual([]);
    expect(executor.trace.slice(3)).toEqual(['shutdown t', 'remove t', 'close t']);
  });

  it('hold a task at READY until its desired state is RUNNING', async () => {
    const { dispatcher, start, clock } = world();
    dispatcher.complete = [taskItem(newTask('t', { desiredState: TaskState.READY }))];
    await start().agent.ready;
    await clock.advance(10_000);
    expect(dispatcher.state('t')).toBe('READY');
    dispatcher.send(change(taskItem(newTask('t'))));
    await clock.settle();
    expect(dispatcher.state('t')).toBe('RUNNING');
  });

  it('are ignored when the task is not yet assigned or the item is of an unknown kind', async () => {
    const { dispatcher, start, clock, executor } = world();
    await start().agent.ready;
    await clock.settle();
    dispatcher.send(
      change(taskItem(newTask('pending', { status: { state: TaskState.PENDING } }))),
      change(taskItem(create(TaskSchema, { id: 'blank' }))),
      change(taskItem(newTask(''))),
      change({ case: undefined }),
      { ...change(taskItem(newTask('odd'))), action: 7 as never },
      { ...change({ case: undefined }), assignment: undefined },
      change(taskItem(newTask('good'))),
    );
    await clock.settle();
    expect(executor.running()).toEqual(['good']);
    expect(dispatcher.seen.sessions).toHaveLength(1);
  });

  it('replace all tasks when they are a complete set', async () => {
    const { dispatcher, start, clock, executor, database } = world();
    dispatcher.complete = [taskItem(newTask('a')), taskItem(newTask('b'))];
    await start().agent.ready;
    await clock.settle();
    expect(executor.running()).toEqual(['a', 'b']);
    dispatcher.sendComplete(taskItem(newTask('b')), taskItem(newTask('c')));
    await clock.settle();
    expect(executor.running()).toEqual(['b', 'c']);
    expect((await database.load()).map(({ task }) => task.id)).toEqual(['b', 'c']);
  });

  it('are requested again after a gap, and the message after the gap is not applied', async () => {
    const { dispatcher, start, clock, executor } = world();
    await start().agent.ready;
    await clock.settle();
    dispatcher.skip();
    dispatcher.complete = [taskItem(newTask('whole'))];
    dispatcher.send(change(taskItem(newTask('gap'))));
    await clock.settle();
    expect(dispatcher.seen.assignmentStreams).toBe(2);
    expect(dispatcher.seen.sessions).toHaveLength(1);
    expect(executor.running()).toEqual(['whole']);
    dispatcher.send(change(taskItem(newTask('next'))));
    await clock.settle();
    expect(executor.running()).toEqual(['next', 'whole']);
  });

  it('end the session when every message has a gap, instead of being requested forever', async () => {
    const { dispatcher, start, clock } = world();
    await start().agent.ready;
    await clock.settle();
    for (let i = 0; i < 100; i++) {
      dispatcher.skip();
      dispatcher.send();
    }
    await clock.settle();
    expect(dispatcher.seen.assignmentStreams).toBeLessThan(8);
  });

  it('come as a plain list of tasks when the manager does not support the newer call', async () => {
    const { dispatcher, start, clock, executor } = world();
    dispatcher.fail.assignments = new SwarmError(Code.UNIMPLEMENTED, 'unknown method Assignments');
    await start().agent.ready;
    dispatcher.taskLists.push(create(TasksMessageSchema, { tasks: [newTask('a'), newTask('b')] }));
    await clock.settle();
    expect(executor.running()).toEqual(['a', 'b']);
    dispatcher.taskLists.push(create(TasksMessageSchema, { tasks: [newTask('b')] }));
    await clock.settle();
    expect(executor.running()).toEqual(['b']);
    expect(dispatcher.seen.sessions).toHaveLength(1);
  });

  it('bring secrets and configs before the tasks that use them', async () => {
    const { dispatcher, start, clock, executor } = world();
    const seen: (string | undefined)[] = [];
    executor.intercept = (made) => {
      const prepare = made.prepare.bind(made);
      const { dependencies } = made;
      made.prepare = (signal) => {
        for (const id of ['s1', 's2', 'driver']) {
          const data = dependencies.secret(id)?.spec?.data;
          seen.push(data === undefined ? undefined : new TextDecoder().decode(data));
        }
        const config = dependencies.config('c1');
        seen.push(
          new TextDecoder().decode(config?.spec?.data),
          String(config?.sensitive),
          dependencies.volume('v', signal) && 'volume',
        );
        return prepare(signal);
      };
    };
    await start().agent.ready;
    await clock.settle();
    const bytes = (text: string) => new TextEncoder().encode(text);
    const container = {
      secrets: [
        { secretId: 's1', target: { case: 'file', value: { name: 'f' } } },
        { secretId: 'driver', target: { case: 'file', value: { name: 'd' } } },
      ],
      configs: [{ configId: 'c1' }],
    };
    dispatcher.send(
      change(taskItem(newTask('t', { spec: { runtime: { case: 'container', value: container } } }))),
      change({
        case: 'config',
        value: create(ConfigSchema, {
          id: 'c1',
          spec: { data: bytes('{{secret "f"}}!'), templating: { name: 'golang' } },
        }),
      }),
      change({ case: 'secret', value: create(SecretSchema, { id: 's1', spec: { data: bytes('one') } }) }),
      change({ case: 'secret', value: create(SecretSchema, { id: 's2', spec: { data: bytes('two') } }) }),
      change({ case: 'secret', value: create(SecretSchema, { id: 'driver', spec: { data: bytes('everybody') } }) }),
      change({ case: 'secret', value: create(SecretSchema, { id: 'driver.t', spec: { data: bytes('only t') } }) }),
      change({ case: 'volume', value: create(VolumeAssignmentSchema, { id: 'v' }) }),
    );
    await clock.settle();
    expect(seen).toEqual(['one', undefined, 'only t', 'one!', 'true', undefined]);
  });

  it('reject a task whose templates or payloads cannot be expanded, or that gets no controller', async () => {
    const { dispatcher, start, clock, executor } = world();
    executor.intercept = ({ task }) => {
      if (task.id === 'none') throw new SwarmError(Code.UNIMPLEMENTED, 'unsupported runtime');
    };
    await start().agent.ready;
    await clock.settle();
    const env = { spec: { runtime: { case: 'container', value: { env: ['A={{.Nope}}'] } } } };
    dispatcher.send(change(taskItem(newTask('none'))), change(taskItem(newTask('templated', env))));
    await clock.settle();
    expect(dispatcher.statuses.get('none')).toMatchObject({
      state: TaskState.REJECTED,
      message: 'resolving controller failed',
      err: 'unsupported runtime',
    });
    expect(dispatcher.statuses.get('templated')).toMatchObject({ state: TaskState.REJECTED });
    expect(dispatcher.statuses.get('templated')?.err).toContain("can't evaluate field Nope");
    dispatcher.send(
      change(taskItem(newTask('none', { desiredState: TaskState.SHUTDOWN }))),
      change(taskItem(newTask('templated')), true),
    );
    await clock.settle();
    expect(dispatcher.state('none')).toBe('REJECTED');
  });

  it('report a volume as unpublished when it is removed', async () => {
    const { dispatcher, start, clock } = world();
    await start().agent.ready;
    await clock.settle();
    dispatcher.send(change({ case: 'volume', value: create(VolumeAssignmentSchema, { id: 'v' }) }));
    dispatcher.send(change({ case: 'volume', value: create(VolumeAssignmentSchema, { id: 'v' }) }, true));
    await clock.settle();
    expect(dispatcher.seen.unpublished).toEqual(['v']);
  });

  it('unpublish a volume after its last task ends, even when a new task already waits for it', async () => {
    const storage = new SimCsiStorage();
    const { dispatcher, start, clock, executor } = world({ csiPlugins: storage.at('n1') });
    const volume = create(VolumeAssignmentSchema, {
      id: 'v',
      volumeId: 'storage-v',
      driver: { name: 'sim-csi' },
      accessMode: { accessType: { case: 'mount', value: {} } },
    });
    const lead = (): void =>
      void storage.volumes.set('storage-v', {
        name: 'v',
        request: {} as never,
        attached: new Set(['n1']),
        staged: new Set(),
        published: new Set(),
      });
    const mounts = [{ type: Mount_Type.CLUSTER, source: 'v', target: '/v' }];
    const using = {
      spec: { runtime: { case: 'container', value: { mounts } } },
      volumes: [{ id: 'v', source: 'v', target: '/v' }],
    };
    await start().agent.ready;
    await clock.settle();
    dispatcher.send(change(taskItem(newTask('t1', using))));
    await clock.advance(20);
    expect(dispatcher.state('t1')).toBe('PREPARING');
    lead();
    dispatcher.send(change({ case: 'volume', value: volume }));
    await clock.settle();
    expect(dispatcher.state('t1')).toBe('RUNNING');
    dispatcher.send(change(taskItem(newTask('t2', using))));
    dispatcher.send(change({ case: 'volume', value: volume }, true));
    await clock.settle();
    // The second task received the path as well, and both keep it.
    expect(dispatcher.seen.unpublished).toEqual([]);
    executor.crash('t1', 1);
    executor.crash('t2', 1);
    await clock.settle();
    expect(dispatcher.seen.unpublished).toEqual(['v']);
    dispatcher.send(change(taskItem(newTask('t3', using))));
    dispatcher.send(change({ case: 'volume', value: volume }, true));
    await clock.settle();
    expect(dispatcher.seen.unpublished).toEqual(['v', 'v']);
    dispatcher.send(change({ case: 'volume', value: volume }));
    await clock.settle();
    expect(dispatcher.state('t3')).toBe('RUNNING');
    expect(storage.violations).toEqual([]);
  });

  it('unpublish the volumes of a node that leaves, after its tasks have stopped', async () => {
    const storage = new SimCsiStorage();
    const { dispatcher, start, clock, executor } = world({ csiPlugins: storage.at('n1') });
    const published = new Set<string>();
    const stored = { name: 'v', request: {} as never, attached: new Set(['n1']), staged: new Set<string>(), published };
    storage.volumes.set('storage-v', stored);
    const volume = create(VolumeAssignmentSchema, {
      id: 'v',
      volumeId: 'storage-v',
      driver: { name: 'sim-csi' },
      accessMode: { accessType: { case: 'mount', value: {} } },
    });
    const mounts = [{ type: Mount_Type.CLUSTER, source: 'v', target: '/v' }];
    const using = {
      spec: { runtime: { case: 'container', value: { mounts } } },
      volumes: [{ id: 'v', source: 'v', target: '/v' }],
    };
    const { agent } = start();
    await agent.ready;
    await clock.settle();
    dispatcher.send(change({ case: 'volume', value: volume }), change(taskItem(newTask('t1', using))));
    await clock.advance(20);
    expect([executor.running(), published.size]).toEqual([['t1'], 1]);
    const afterwards = agent
      .unpublishVolumes('n1')
      .then(() => [executor.running(), published.size, stored.staged.size]);
    await clock.advance(20_000);
    expect(await afterwards).toEqual([[], 0, 0]);
  });

  it('withdraw the report that a volume is unpublished when a task needs it again', async () => {
    const { dispatcher, clock } = world();
    const reporter = new Reporter({ clock, log: SILENT_LOGGER });
    for (const id of ['v1', 'v2']) reporter.reportUnpublished(id);
    reporter.withdrawUnpublished('v1');
    const stop = new AbortController();
    const running = reporter.run({ channel: dispatcher.open().channel, sessionId: 's' }, stop.signal);
    await clock.settle();
    expect(dispatcher.seen.unpublished).toEqual(['v2']);
    stop.abort(new Error('stop'));
    await expect(running).rejects.toThrow('stop');
  });

  it('start a task again when it is reassigned during its removal', async () => {
    const { dispatcher, start, clock, executor } = world();
    dispatcher.complete = [taskItem(newTask('t'))];
    await start().agent.ready;
    await clock.settle();
    dispatcher.send(change(taskItem(newTask('t')), true));
    dispatcher.send(change(taskItem(newTask('t'))));
    await clock.settle();
    expect(executor.running()).toEqual(['t']);
  });
});
