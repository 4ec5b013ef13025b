import { beforeEach, describe, expect, it } from 'vitest';

import type { ComposeProjects, ContainerAside, PlainContainerState } from '../../../agent/exec/index.js';
import {
  Adoptions,
  create,
  ProjectOrderSchema,
  SavedProjectSchema,
  type ProjectReport,
  type ReportProjectRequest,
} from '../../../api/index.js';
import { NEVER, refusal, SILENT_LOGGER } from '../../../base/index.js';
import { bindService, LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import { ProjectOrders } from './project-orders.js';

const WORKER = { nodeId: 'n', role: 'swarm-worker', clusterId: 'c' } as const;

const UP: PlainContainerState = { startedAt: 'again', isStarting: false };
const STOPPED: PlainContainerState = { startedAt: '', isStarting: false };

const SAVED = create(SavedProjectSchema, {
  containers: ['db', 'web'].map((id) => ({ id, name: id, service: id, startedAt: 'first', restartPolicy: 'always' })),
  networkIds: ['default'],
  folderVolumes: ['conf'],
});

let clock: SimClock;
/** The calls that change something. */
let calls: string[];
let asides: ContainerAside[];
let projects: ComposeProjects;

beforeEach(() => {
  clock = new SimClock();
  calls = [];
  asides = [];
  const states = new Map<string, PlainContainerState>();
  const note = (step: string) => async (name: string) => void calls.push(`${step} ${name}`);
  const change = (step: string, state: PlainContainerState) => (id: string) => {
    states.set(id, state);
    return note(step)(id);
  };
  const used: Partial<ComposeProjects> = {
    save: async () => SAVED,
    stateOf: async (id) => states.get(id) ?? STOPPED,
    runsTasksOf: async () => false,
    setRestartPolicy: (id, policy) => note(`restart=${policy}`)(id),
    stop: change('stop', STOPPED),
    start: change('start', UP),
    remove: note('remove'),
    removeNetwork: note('remove network'),
    trackFolder: note('track'),
    untrackFolder: note('untrack'),
    restoreFolder: (volume) => note('restore')(volume).then(() => []),
    setAside: async (aside) => {
      asides.push(aside);
      await note('set aside')(aside.id);
      return true;
    },
  };
  projects = used as ComposeProjects;
});

async function follow(action: 'save' | 'stop' | 'resume' | 'remove', saved = SAVED): Promise<ProjectReport> {
  let answer: ProjectReport | undefined;
  const leader = {
    reportProject: async ({ report }: ReportProjectRequest) => {
      answer = report;
      return {};
    },
  };
  const channel = new LocalChannel([bindService(Adoptions, leader as never)], () => WORKER, { clock });
  const orders = new ProjectOrders(projects, { clock, log: SILENT_LOGGER });
  const order = create(ProjectOrderSchema, {
    stack: 'shop',
    action: action === 'save' ? { case: action, value: 'app' } : { case: action, value: saved },
  });
  void orders.taker(channel).takes.projectOrder?.(order, NEVER);
  await clock.runUntil(() => answer !== undefined, 300_000);
  return answer as ProjectReport;
}

it('tracks the folders, and turns restarts off, before it stops anything', async () => {
  await follow('stop');
  expect(calls).toEqual(['track conf', 'restart=no db', 'restart=no web', 'stop db', 'stop web']);
});

it('stops nothing if a folder cannot be tracked', async () => {
  projects.trackFolder = () => Promise.reject(refusal('no space'));
  expect([(await follow('stop')).error, calls]).toEqual(['no space', []]);
});

describe('after a failure', () => {
  it('stops only a container whose earlier stop may be unfinished, before it starts it', async () => {
    projects.stateOf = async (id) => (id === 'db' ? { ...UP, startedAt: 'first' } : UP);
    await follow('resume');
    expect(calls.filter((call) => call.startsWith('stop'))).toEqual(['stop db']);
    expect(calls.indexOf('stop db')).toBeLessThan(calls.indexOf('start db'));
  });

  it('starts nothing and changes no folder while tasks of the stack run', async () => {
    projects.runsTasksOf = async (stack) => stack === 'shop';
    expect((await follow('resume')).error).toBe('tasks of shop are still running');
    expect(calls).toEqual([]);
  });

  it('restores the folders first, and answers when the containers have run for ten seconds', async () => {
    const { resumption } = await follow('resume');
    expect(calls.filter((call) => !call.startsWith('restart'))).toEqual(['restore conf', 'start db', 'start web']);
    expect(resumption?.failing).toEqual({});
    expect(clock.monotonicMs()).toBeGreaterThanOrEqual(10_000);
    expect(clock.monotonicMs()).toBeLessThan(12_000);
  });

  it('leaves a container stopped that was stopped before', async () => {
    const containers = SAVED.containers.map((one) => ({ ...one, startedAt: one.id === 'db' ? 'first' : '' }));
    expect((await follow('resume', { ...SAVED, containers })).resumption?.failing).toEqual({});
    expect(calls.filter((call) => call.startsWith('start'))).toEqual(['start db']);
  });

  it('starts Compose even if a folder cannot be restored, and says so', async () => {
    projects.restoreFolder = async (volume) => {
      if (volume === 'conf') throw refusal('/srv/conf: read-only file system');
      return ['/srv/data/new.db'];
    };
    expect((await follow('resume', { ...SAVED, folderVolumes: ['conf', 'data'] })).resumption).toMatchObject({
      folderErrors: ['/srv/conf: read-only file system'],
      writtenPaths: ['/srv/data/new.db'],
    });
    expect(calls).toContain('start web');
  });

  const startedEvery = (ms: number, nowMs: number) => ({ ...UP, startedAt: `at ${Math.floor(nowMs / ms)}` });

  it.each<[string, string | undefined, (nowMs: number) => PlainContainerState | undefined]>([
    ['crashes every 8 s', 'keeps restarting', (ms) => startedEvery(8_000, ms)],
    ['waits long for its restart', 'keeps restarting', () => ({ ...UP, isRestarting: true })],
    ['exits after 5 s', 'has exited with code 3', (ms) => (ms < 5_000 ? UP : { ...STOPPED, exitCode: 3 })],
    ['is removed after 5 s', 'was removed', (ms) => (ms < 5_000 ? UP : undefined)],
    ['fails its health check', 'is unhealthy', () => ({ ...UP, isUnhealthy: true })],
    ['never ends its start', 'has not passed its health check yet', () => ({ ...UP, isStarting: true })],
    ['restarts for 20 s, and then runs', undefined, (ms) => (ms < 20_000 ? startedEvery(1_000, ms) : UP)],
    ['is healthy after 30 s', undefined, (ms) => ({ ...UP, isStarting: ms < 30_000 })],
  ])('reports a container that %s: %s', async (_, fault, stateAt) => {
    projects.stateOf = async (id) => (id === 'web' ? stateAt(clock.monotonicMs()) : UP);
    expect((await follow('resume')).resumption?.failing).toEqual(fault === undefined ? {} : { web: fault });
  });
});

describe('after a success', () => {
  it('discards of each container only what the user has chosen', async () => {
    const containers = SAVED.containers.map((one) => ({
      ...one,
      discardsFiles: one.id === 'db',
      discardsLog: one.id === 'web',
    }));
    await follow('remove', { ...SAVED, containers });
    expect(asides).toMatchObject([
      { id: 'db', discardsFiles: true, discardsLog: false },
      { id: 'web', discardsFiles: false, discardsLog: true },
    ]);
  });

  it('sets each container aside before it removes it, under the name that the leader has stored', async () => {
    const { saved } = await follow('save');
    await clock.advance(3_600_000);
    const { oldCopies } = await follow('remove', saved);
    expect(calls.join()).toBe('untrack conf,set aside db,remove db,set aside web,remove web,remove network default');
    expect(oldCopies).toEqual(saved?.containers.map(({ oldCopy }) => oldCopy));
    expect(asides[0]).toEqual({
      id: 'db',
      volume: expect.stringMatching(/^db\.swarmkit-old-/),
      labels: {
        'com.swarmkit.data.old-copy': 'the files and the log of the container db',
        'com.swarmkit.data.old-copy.stack': 'shop',
      },
      discardsFiles: false,
      discardsLog: false,
    });
  });

  it('keeps a container that cannot be set aside, and removes the others', async () => {
    projects.setAside = async ({ id }) => (id === 'db' ? Promise.reject(refusal('no space')) : false);
    expect((await follow('remove')).error).toBe('container db: no space');
    expect(calls).toEqual(['untrack conf', 'remove web']);
  });

  it('stops a container that somebody has started beside the stack, before it copies the files', async () => {
    await projects.start('db', NEVER);
    projects.runsTasksOf = async () => true;
    await follow('remove');
    expect(calls.slice(2, 5)).toEqual(['stop db', 'set aside db', 'remove db']);
  });

  it('leaves a container that runs again in the place of the stack', async () => {
    await projects.start('db', NEVER);
    await follow('remove');
    expect(calls.filter((call) => call.endsWith(' db'))).toEqual(['start db', 'restart=always db']);
  });
});
