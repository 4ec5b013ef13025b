import type { Scenario, ServiceJson, View } from './lifecycle.js';
import { allRun } from './lifecycle.js';

const MS = 1_000_000;

/** A service whose tasks run a shell command. */
function service(name: string, line: string, rest: ServiceJson = {}, task: ServiceJson = {}): ServiceJson {
  return {
    Name: name,
    TaskTemplate: { ...template(line), ...task },
    Mode: { Replicated: { Replicas: 2 } },
    ...rest,
  };
}

function template(line: string, health?: unknown): ServiceJson {
  return {
    ContainerSpec: {
      Image: 'busybox',
      Command: ['/bin/sh', '-c'],
      Args: [line],
      StopGracePeriod: 1_000 * MS,
      ...(health === undefined ? {} : { Healthcheck: health }),
    },
    RestartPolicy: { Condition: 'any', Delay: 200 * MS },
    // For a network namespace, an engine starts itself twice more per container.
    Networks: [{ Target: 'host' }],
  };
}

/** Delay and monitoring time of failing updates. Under load, an engine may take seconds to report a failure. */
const MONITOR_PERIOD = 15_000 * MS;

const STAYS = 'exec sleep 1000';
const FAILS = 'exit 1';
/** Fails late enough that the start is visible, but before the update reaches the next slot. */
const FAILS_SOON = 'sleep 0.4; exit 1';
const ENDS = 'exit 0';

/** Exits with the same code on every engine when it is stopped. */
const FOREVER = 'trap "exit 9" TERM; while :; do sleep 0.1; done';
/** Whether no task is running or starting. */
const isQuiet = ({ tasks }: View): boolean => tasks.every(({ state }) => ['failed', 'shutdown'].includes(state));
const HEALTHY = { Test: ['CMD-SHELL', 'true'], Interval: 300 * MS, Retries: 1 };
const UNHEALTHY = { Test: ['CMD-SHELL', 'false'], Interval: 300 * MS, Retries: 1 };

const restart = (policy: ServiceJson): ServiceJson => ({ RestartPolicy: { Delay: 200 * MS, ...policy } });

const run =
  (line: string, change: ServiceJson = {}) =>
  (spec: ServiceJson): ServiceJson => {
    const { health, ...rest } = change;
    return { ...spec, TaskTemplate: { ...template(line, health), ...rest } };
  };

const again = (spec: ServiceJson): ServiceJson => {
  const task = spec['TaskTemplate'] as { readonly ForceUpdate?: number };
  return { ...spec, TaskTemplate: { ...task, ForceUpdate: (task.ForceUpdate ?? 0) + 1 } };
};

const update = (change: ServiceJson): ServiceJson => ({ Parallelism: 1, Monitor: 700 * MS, ...change });

const completed =
  (count: number, iteration = 0) =>
  ({ tasks }: View): boolean =>
    tasks.filter((task) => task.state === 'complete' && task.iteration === iteration).length === count &&
    tasks.every((task) => task.iteration === iteration || task.state === 'complete');

const allEnded =
  (count: number) =>
  ({ tasks }: View): boolean =>
    tasks.length === count && tasks.every((task) => task.state === 'failed' && task.desired === 'shutdown');

const status =
  (state: string) =>
  ({ update: seen, tasks }: View): boolean =>
    seen?.startsWith(`${state}:`) === true &&
    tasks.every((task) => task.desired !== 'shutdown' || task.state !== 'running');

/** Scenarios that must have the same result with both managers. */
export const SCENARIOS: readonly Scenario[] = [
  {
    name: 'a replicated job completes',
    spec: service('job', ENDS, { Mode: { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 5 } } }),
    settled: completed(5),
  },
  {
    name: 'a replicated job runs no more at once than it may',
    spec: service('few', STAYS, { Mode: { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 5 } } }),
    settled: ({ tasks }) => tasks.length === 2 && tasks.every((task) => task.state === 'running'),
  },
  {
    name: 'a global job completes',
    spec: service('gjob', ENDS, { Mode: { GlobalJob: {} } }),
    settled: completed(1),
  },
  {
    name: 'a job that fails under condition none is left',
    spec: service('none', FAILS, { Mode: { ReplicatedJob: {} } }, restart({ Condition: 'none' })),
    settled: allEnded(1),
  },
  {
    name: 'a job is given up after its attempts',
    spec: service(
      'attempts',
      FAILS,
      { Mode: { ReplicatedJob: {} } },
      restart({ Condition: 'on-failure', MaxAttempts: 2 }),
    ),
    settled: allEnded(3),
  },
  {
    name: 'a job is run again by every update',
    spec: service('again', ENDS, { Mode: { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 3 } } }),
    settled: completed(3),
    steps: [{ change: again, settled: completed(3, 1) }],
  },
  {
    name: 'a running job is replaced by its next run',
    spec: service('replaced', STAYS, { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } }),
    settled: ({ tasks }) => tasks.some((task) => task.state === 'running'),
    steps: [
      {
        change: again,
        settled: ({ tasks }) => tasks.length === 1 && tasks[0]?.iteration === 1 && tasks[0].state === 'running',
      },
    ],
  },
  {
    name: 'a global job is run again',
    spec: service('gagain', ENDS, { Mode: { GlobalJob: {} } }),
    settled: completed(1),
    steps: [{ change: again, settled: completed(1, 1) }],
  },
  ...(['stop-first', 'start-first'] as const).map((Order) => ({
    name: `an update completes (${Order})`,
    spec: service(`fine-${Order}`, STAYS, { UpdateConfig: update({ Order }) }),
    steps: [{ change: run(`: new; ${STAYS}`), settled: status('completed') }],
  })),
  {
    name: 'an update that fails is paused',
    spec: service('pause', STAYS, {
      UpdateConfig: update({ FailureAction: 'pause', Delay: MONITOR_PERIOD, Monitor: MONITOR_PERIOD }),
    }),
    steps: [{ change: run(FAILS_SOON, restart({ Condition: 'none' })), settled: status('paused') }],
  },
  {
    name: 'a paused update is taken up by the next',
    spec: service('resumed', STAYS, {
      UpdateConfig: update({ FailureAction: 'pause', Delay: MONITOR_PERIOD, Monitor: MONITOR_PERIOD }),
    }),
    steps: [
      { change: run(FAILS_SOON, restart({ Condition: 'none' })), settled: status('paused') },
      {
        change: (spec) => ({ ...run(`: better; ${STAYS}`)(spec), UpdateConfig: update({}) }),
        settled: (view) => status('completed')(view) && allRun(view),
      },
    ],
  },
  {
    name: 'an update goes on despite failures where it shall',
    spec: service('goeson', STAYS, { UpdateConfig: update({ FailureAction: 'continue', Parallelism: 0 }) }),
    steps: [
      {
        change: run(FAILS, restart({ Condition: 'none' })),
        settled: (view) => status('completed')(view) && isQuiet(view),
      },
    ],
  },
  {
    name: 'an update within its failure ratio completes',
    spec: service('ratio', STAYS, {
      UpdateConfig: update({ FailureAction: 'pause', MaxFailureRatio: 1, Parallelism: 0 }),
    }),
    steps: [
      {
        change: run(FAILS, restart({ Condition: 'none' })),
        settled: (view) => status('completed')(view) && isQuiet(view),
      },
    ],
  },
  ...(['stop-first', 'start-first'] as const).map((Order) => ({
    name: `an update that fails is rolled back (${Order})`,
    spec: service(`back-${Order}`, STAYS, {
      UpdateConfig: update({ FailureAction: 'rollback', Order, Delay: MONITOR_PERIOD, Monitor: MONITOR_PERIOD }),
      RollbackConfig: update({ Order }),
    }),
    steps: [
      {
        change: run(FAILS_SOON, restart({ Condition: 'none' })),
        settled: (view: View) => status('rollback_completed')(view) && allRun(view),
      },
    ],
  })),
  {
    name: 'an update waits until a task is healthy',
    spec: service('healthy', STAYS, { UpdateConfig: update({}) }),
    steps: [{ change: run(FOREVER, { health: HEALTHY }), settled: status('completed') }],
  },
  {
    name: 'a task that never gets healthy is not running, and pauses the update',
    spec: service('sick', STAYS, {
      UpdateConfig: update({ Order: 'start-first', Delay: MONITOR_PERIOD, Monitor: MONITOR_PERIOD }),
    }),
    steps: [
      {
        change: run(FOREVER, { ...restart({ Condition: 'none' }), health: UNHEALTHY }),
        settled: (view) => status('paused')(view) && allRun(view),
      },
    ],
  },
  {
    name: 'a rollback is requested',
    spec: service('asked', STAYS, { UpdateConfig: update({}), RollbackConfig: update({ Parallelism: 0 }) }),
    steps: [
      { change: run(`: new; ${STAYS}`), settled: status('completed') },
      { rollback: true, settled: status('rollback_completed') },
    ],
  },
  {
    name: 'a rollback is requested twice: back to what was rolled back',
    spec: service('twice', STAYS, {
      UpdateConfig: update({ Parallelism: 0 }),
      RollbackConfig: update({ Parallelism: 0 }),
    }),
    steps: [
      { change: run(`: new; ${STAYS}`), settled: status('completed') },
      { rollback: true, settled: status('rollback_completed') },
      { rollback: true, settled: (view) => status('rollback_completed')(view) && hasNew(view) },
    ],
  },
  {
    name: 'a rollback that fails is paused',
    spec: service(
      'badback',
      FAILS_SOON,
      {
        RollbackConfig: update({ FailureAction: 'pause', Delay: MONITOR_PERIOD, Monitor: MONITOR_PERIOD }),
      },
      restart({ Condition: 'none' }),
    ),
    settled: ({ tasks }) => tasks.every((task) => task.state === 'failed'),
    steps: [
      { change: run(STAYS), settled: status('completed') },
      { rollback: true, settled: status('rollback_paused') },
    ],
  },
  {
    name: 'an update is overtaken by another',
    spec: service('overtaken', STAYS, { UpdateConfig: update({ Delay: 60_000 * MS }) }),
    steps: [
      {
        change: run(`: one; ${STAYS}`),
        settled: ({ tasks }) =>
          tasks.filter((task) => task.image.includes('one') && task.state === 'running').length === 1,
      },
      {
        change: (spec) => ({ ...run(`: two; ${STAYS}`)(spec), UpdateConfig: update({}) }),
        settled: status('completed'),
      },
    ],
  },
  {
    name: 'a change of scale alone is no update of the tasks',
    spec: service('scaled', STAYS),
    steps: [
      {
        change: (spec) => ({ ...spec, Mode: { Replicated: { Replicas: 3 } } }),
        settled: (view) => allRun(view) && view.tasks.length === 3,
      },
    ],
  },
];

function hasNew({ tasks }: View): boolean {
  return tasks.some((task) => task.image.includes('new') && task.state === 'running' && task.desired === 'running');
}
