// The dashboard reads the swarm only through this file, which applies the rules of src/api/hidden-values.ts.
import {
  create,
  masked,
  netextra,
  TaskSchema,
  TaskSpecSchema,
  textMask,
  type ExplainTaskResponse,
  type GetTaskResponse,
  type LogMessage,
  type MaskRules,
  type NodeVerdict,
  type Resource,
  type Service,
  type Task,
  type TaskStatus,
} from '../api/index.js';
import { Code, errorText, SwarmError, toSwarmError } from '../base/index.js';
import { deploymentIn, deploymentResource } from '../features/stacks/model/index.js';
import type { CallOptions } from '../rpc/index.js';
import type { Manager, StoredObjects } from './manager.js';
import { standingFor } from './real-specs.js';

/** The only way from the dashboard to the swarm. Its answers lack the hidden values, so no route can pass one on. */
export interface MaskedManager extends Manager {
  /**
   * For changes and comparisons of specs, which need the real values. Messages in the result are masked, and so are
   * errors. `work` must not copy a value into a text.
   */
  unmasked<T>(work: (manager: Manager) => Promise<T>): Promise<T>;
}

type Answer = Promise<unknown> | AsyncIterable<unknown>;
type Call = (request: unknown, options: CallOptions) => Answer;

const EMPTY_TASK = create(TaskSchema);
const EMPTY_SPEC = create(TaskSpecSchema);

/** Errors that thousands of tasks may have at once. They quote nothing. */
const PLAIN_ERROR = /^(?:$|no suitable node|task: non-zero exit \(\d+\)$)/;

/** Masked errors by spec and text, because all tasks of a service tend to fail alike. */
const ERRORS = new Map<string, string>();
const ERRORS_MAX = 2_000;

/** Payloads that the pages read. They hold numbers of addresses. */
const ADDRESS_USE = netextra.ExtraSchema.typeName;

const RULES: MaskRules = {
  'docker.swarmkit.v1.Service': (service: Service) => standingFor(service, masked(service)),
  'docker.swarmkit.v1.Resource': maskedResource,
  'docker.swarmkit.v1.Task': maskedTask,
  'docker.swarmkit.v1.GetTaskResponse': ({ task }: GetTaskResponse) => ({
    task: task && { ...maskedTask(task), networks: masked(task.networks) },
  }),
  // What a task prints is shown as it is. Log drivers put variables and labels into the attributes.
  'docker.swarmkit.v1.LogMessage': (message: LogMessage) => ({ ...message, attrs: [] }),
  'google.protobuf.Any': (any: { readonly typeUrl: string }) => (any.typeUrl.endsWith(ADDRESS_USE) ? any : masked(any)),
  'swarmkit.v1.FieldChange': (change: object) => ({ ...change, before: '', after: '' }),
  'swarmkit.v1.NodeVerdict': (verdict: NodeVerdict) => ({ ...verdict, reason: textMask([])(verdict.reason) }),
};

/** Wraps the look-up of a manager. The same manager gives the same result, because readers compare them. */
export function maskedManagers(find: () => Manager | undefined): () => MaskedManager | undefined {
  const known = new WeakMap<Manager, MaskedManager>();
  return () => {
    const manager = find();
    if (manager !== undefined && !known.has(manager)) known.set(manager, maskedManager(manager));
    return manager && known.get(manager);
  };
}

function maskedManager(manager: Manager): MaskedManager {
  const { control, data, deployments, restores, watch, explain, operator, paths, proxy, logs, tunnels, usage, store } =
    manager;
  return {
    control: wrapped(control, (call, name) => (/^(get|list)/.test(name) ? maskedCall(call) : refusedCall(name))),
    data: wrapped(data, maskedCall),
    deployments: wrapped(deployments, (_call, name) => refusedCall(name)),
    restores: wrapped(restores, (call, name) =>
      ['listSnapshots', 'planRestore'].includes(name) ? maskedCall(call) : refusedCall(name),
    ),
    watch: wrapped(watch, maskedCall),
    explain: wrapped({ ...explain, explainTask: (...given) => explained(manager, ...given) }, maskedCall),
    history: wrapped(manager.history, maskedCall),
    operator: wrapped(operator, maskedCall),
    paths: wrapped(paths, maskedCall),
    proxy: wrapped(proxy, maskedCall),
    logs: wrapped(logs, maskedCall),
    storedLogs: wrapped(manager.storedLogs, maskedCall),
    // Whoever gets a shell in a task can read all that it has.
    tunnels,
    // Only ids and numbers, and many of them.
    usage,
    ...(store === undefined ? {} : { store: maskedStore(store) }),
    unmasked: (work) => {
      const read: unknown[] = [];
      const noting = wrapped(control, (call) => async (request, options) => {
        const answer = await (call(request, options) as Promise<unknown>);
        read.push(answer);
        return answer;
      });
      const real = {
        control: noting,
        data,
        deployments,
        restores,
        watch,
        explain,
        history: manager.history,
        operator,
        paths,
        proxy,
        logs,
        storedLogs: manager.storedLogs,
        tunnels,
        usage,
      };
      return maskedAnswer(work(real), read);
    },
  };
}

function wrapped<C extends object>(client: C, wrap: (call: Call, name: string) => Call): C {
  return Object.fromEntries(Object.entries(client).map(([name, call]) => [name, wrap(call as Call, name)])) as C;
}

function maskedCall(call: Call): Call {
  return (request, options) => {
    const answer = call(request, options);
    return Symbol.asyncIterator in answer ? maskedStream(answer) : maskedAnswer(answer, []);
  };
}

function refusedCall(name: string): Call {
  const text = `${name} could store a masked spec: call it inside unmasked()`;
  return () => Promise.reject(new SwarmError(Code.INTERNAL, text));
}

async function maskedAnswer<T>(answer: Promise<T>, read: readonly unknown[]): Promise<T> {
  try {
    return masked(await answer, RULES);
  } catch (error) {
    throw maskedError(error, read);
  }
}

async function* maskedStream(messages: AsyncIterable<unknown>): AsyncGenerator {
  try {
    for await (const message of messages) yield masked(message, RULES);
  } catch (error) {
    throw maskedError(error, []);
  }
}

function maskedError(error: unknown, read: readonly unknown[]): unknown {
  const text = textMask(read)(errorText(error));
  return text === errorText(error) ? error : new SwarmError(toSwarmError(error).code, text);
}

function maskedStore(store: StoredObjects): StoredObjects {
  return {
    all: (kind) => maskedOneByOne(store.all(kind)),
    watch: () => {
      const changes = store.watch();
      return { ...changes, take: () => masked(changes.take(), RULES) };
    },
  };
}

function* maskedOneByOne<T>(objects: Iterable<T>): Generator<T> {
  for (const object of objects) yield masked(object, RULES);
}

/** Only deployments keep their payload, and without the reasons, which quote errors. */
function maskedResource(resource: Resource): Resource {
  const deployment = deploymentIn(resource);
  if (deployment === undefined) return masked(resource);
  const services = deployment.services.map((service) => ({ ...service, reason: '' }));
  return { ...masked(resource), payload: deploymentResource(masked({ ...deployment, services, reason: '' })).payload };
}

/** Keeps only what the pages show: masking the specs of thousands of tasks would delay the first page. */
function maskedTask(task: Task): Task {
  const { id, meta, serviceId, slot, nodeId, desiredState, specVersion, jobIteration, volumes } = task;
  const spec = { ...EMPTY_SPEC, resources: task.spec?.resources, restart: task.spec?.restart };
  const status = task.status && maskedStatus(task.status, task);
  return {
    ...EMPTY_TASK,
    id,
    meta,
    serviceId,
    slot,
    nodeId,
    desiredState,
    specVersion,
    jobIteration,
    volumes,
    spec,
    status,
  };
}

function maskedStatus(status: TaskStatus, task: Task): TaskStatus {
  if (PLAIN_ERROR.test(status.err)) return status;
  const key = `${task.serviceId} ${task.specVersion?.index ?? task.id} ${status.err}`;
  const err = ERRORS.get(key) ?? textMask(task, task.spec)(status.err);
  if (ERRORS.size >= ERRORS_MAX) ERRORS.clear();
  ERRORS.set(key, err);
  return { ...status, err };
}

/** An explanation quotes errors of the task, and of earlier ones with the same spec. */
async function explained(
  { control, explain }: Manager,
  ...[request, call]: Parameters<Manager['explain']['explainTask']>
): Promise<ExplainTaskResponse> {
  const answer = await explain.explainTask(request, call);
  const { task } = await control.getTask({ taskId: answer.taskId }, call);
  const mask = textMask(task, task?.spec);
  const reasons = answer.reasons.map((reason) => ({ ...reason, text: mask(reason.text) }));
  return { ...answer, summary: mask(answer.summary), reasons };
}
