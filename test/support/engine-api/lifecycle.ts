import type { EngineClient } from '../engines/engine-client.js';
import { waitFor } from '../lab/wait.js';

/** The creation and changes of a service, each with the state in which it has settled. */
export interface Scenario {
  readonly name: string;
  readonly spec: ServiceJson;
  /** Whether the created service has settled. Default: when all replicas are running. */
  readonly settled?: (view: View) => boolean;
  readonly steps?: readonly Step[];
  /** The result of our manager, if it differs on purpose. */
  readonly ours?: Partial<View>;
}

/** A change of the service, and the state in which it has settled. */
export interface Step {
  readonly change?: (spec: ServiceJson) => ServiceJson;
  readonly rollback?: boolean;
  readonly settled: (view: View) => boolean;
}

/** A service spec in the Engine API. */
export type ServiceJson = Readonly<Record<string, unknown>>;

/** A task without ids and times, for comparison. */
export interface TaskView {
  readonly slot: number;
  readonly desired: string;
  readonly state: string;
  readonly error: string;
  readonly iteration: number | undefined;
  readonly image: string;
}

/** The visible state of a service. */
export interface View {
  readonly tasks: readonly TaskView[];
  readonly update: string | undefined;
  readonly status: Readonly<Record<string, number>>;
}

interface ServiceObject {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: ServiceJson;
  readonly UpdateStatus?: { readonly State?: string; readonly Message?: string };
  readonly ServiceStatus?: Readonly<Record<string, number>>;
}

interface TaskObject {
  readonly Slot?: number;
  readonly DesiredState: string;
  readonly JobIteration?: { readonly Index?: number };
  readonly Spec: { readonly ContainerSpec: { readonly Args?: readonly string[] } };
  readonly Status: { readonly State: string; readonly Err?: string };
}

/** Runs a scenario on one engine, and removes the service afterwards. */
export async function play(engine: EngineClient, scenario: Scenario): Promise<View> {
  const { ID } = await engine.json<{ ID: string }>('POST', '/services/create', { body: scenario.spec });
  let before = '';
  const until = (settled: (view: View) => boolean): Promise<View> =>
    waitFor(
      `${scenario.name} to settle`,
      async () => {
        const view = await look(engine, ID);
        // The two requests are not simultaneous. Accept a state only if it is seen twice.
        const isSame = JSON.stringify(view) === before;
        before = JSON.stringify(view);
        if (isSame && settled(view)) return view;
        throw new Error(JSON.stringify(view));
      },
      { timeoutMs: 60_000 },
    );
  try {
    let view = await until(scenario.settled ?? allRun);
    for (const step of scenario.steps ?? []) {
      await change(engine, ID, step);
      view = await until(step.settled);
    }
    return view;
  } finally {
    await engine.request('DELETE', `/services/${ID}`);
  }
}

export function allRun({ tasks, status }: View): boolean {
  const running = tasks.filter((task) => task.desired === 'running' && task.state === 'running');
  return status['DesiredTasks'] === running.length && running.length > 0;
}

async function change(engine: EngineClient, id: string, step: Step): Promise<void> {
  const { Version, Spec } = await engine.json<ServiceObject>('GET', `/services/${id}`);
  const query = `version=${Version.Index}${step.rollback === true ? '&rollback=previous' : ''}`;
  await engine.json('POST', `/services/${id}/update?${query}`, { body: step.change?.(Spec) ?? Spec });
}

async function look(engine: EngineClient, id: string): Promise<View> {
  const filters = (key: string): string => encodeURIComponent(JSON.stringify({ [key]: [id] }));
  const [service] = await engine.json<readonly ServiceObject[]>(
    'GET',
    `/services?status=true&filters=${filters('id')}`,
  );
  const tasks = await engine.json<readonly TaskObject[]>('GET', `/tasks?filters=${filters('service')}`);
  const { UpdateStatus } = service ?? {};
  return {
    tasks: inOrder(tasks.map(taskView)),
    update:
      UpdateStatus?.State === undefined ? undefined : `${UpdateStatus.State}: ${withoutIds(UpdateStatus.Message)}`,
    status: service?.ServiceStatus ?? {},
  };
}

function taskView(task: TaskObject): TaskView {
  return {
    slot: task.Slot ?? 0,
    desired: task.DesiredState,
    state: task.Status.State,
    error: task.Status.Err ?? '',
    iteration: task.JobIteration === undefined ? undefined : (task.JobIteration.Index ?? 0),
    image: task.Spec.ContainerSpec.Args?.at(-1) ?? '',
  };
}

// Docker updates slots in any order. Renumber them by their history, so that the results are comparable.
function inOrder(tasks: readonly TaskView[]): readonly TaskView[] {
  const slots = [...Map.groupBy(tasks, ({ slot }) => slot).entries()].map(([slot, own]) => {
    const texts = own.map((task) => JSON.stringify({ ...task, slot: 0 })).sort();
    return { slot, text: texts.join() };
  });
  const first = Math.min(...slots.map(({ slot }) => slot));
  slots.sort((a, b) => (a.text === b.text ? a.slot - b.slot : a.text < b.text ? -1 : 1));
  const number = new Map(slots.map(({ slot }, at) => [slot, first + at]));
  return tasks
    .map((task) => ({ ...task, slot: number.get(task.slot) ?? 0 }))
    .sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
}

function withoutIds(text = ''): string {
  return text.replaceAll(/\b[0-9a-z]{25}\b/g, 'ID');
}
