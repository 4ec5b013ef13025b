import { invalid } from '../../base/index.js';
import type { HttpRequest, PassedAnswer, PassOn } from '../../engine-api/index.js';
import type { At } from '../cluster/types.js';
import type { ContainerRecord } from '../model/index.js';
import { refuseUnhealthy } from './containers.js';
import { passTo, type ApiContext, type ContextHandler, type Passing } from './context.js';
import { readObject } from './exchange.js';
import { missing } from './refusal.js';

/** Adapts a request about a container before it is passed to the engine. */
type Change = (context: ApiContext, container: At<ContainerRecord>, request: HttpRequest) => Promise<Passing> | Passing;

const AS_IT_CAME: Change = () => ({});

/** Start of most error messages for a missing container. */
const MISSING = 'No such container:';

/**
 * Passes a request to the container's engine. `call` is the part of the path after the container's name. `missingText`
 * is for calls whose error message for a missing container differs.
 */
export function toContainer(call: string, change = AS_IT_CAME, missingText = MISSING): ContextHandler {
  return async (context, request) => {
    const container = reachable(context, request.params['name'] as string, missingText);
    const path = `/containers/${container.it.id}${call}`;
    return passTo(container.engine, request, { path, ...(await change(context, container, request)) });
  };
}

function reachable({ cluster }: ApiContext, name: string, missingText = MISSING): At<ContainerRecord> {
  const container = cluster.container(name);
  if (container === undefined) throw missing(`${missingText} ${name}`);
  refuseUnhealthy(name, container.engine);
  return container;
}

/** Refreshes the container after the call, so that all clients see its new state. */
export const changesContainer: Change = (_context, container) => ({ settle: refreshOf(container) });

/** Drops the body: old clients send the container's settings again on start, and engines refuse them. */
export const startsContainer: Change = (_context, container) => ({
  settle: refreshOf(container),
  body: new Uint8Array(),
});

function refreshOf({ engine, it }: At<ContainerRecord>): () => Promise<void> {
  return async () => void (await engine.refreshContainer(it.id).catch(() => undefined));
}

/** Remembers which engine will run the command. */
export const makesExec: Change = async (context, { engine }, request) => {
  const { Cmd } = await readObject(request);
  if (!Array.isArray(Cmd) || Cmd.length === 0) throw invalid('No exec command specified');
  return { settle: async (answer) => context.execs.note(answer, engine) };
};

/** `POST /commit`: the query names the container. */
export async function commitContainer(context: ApiContext, request: HttpRequest): Promise<PassOn> {
  const { engine, it } = reachable(context, request.query.get('container') ?? '');
  const query = new URLSearchParams(request.query);
  query.set('container', it.id);
  const settle = async ({ status }: PassedAnswer): Promise<void> => {
    if (status < 300) await engine.refresh('images').catch(() => undefined);
  };
  return passTo(engine, request, { query, settle });
}

/** `DELETE /containers/{name}/checkpoints/{checkpoint}` */
export const toCheckpoint: ContextHandler = (context, request) => {
  const checkpoint = encodeURIComponent(request.params['checkpoint'] as string);
  return toContainer(`/checkpoints/${checkpoint}`)(context, request);
};

/**
 * Passes a request to the engine on which a command was created. `call` is the part of the path after the command's id.
 */
export function toExec(call: string): ContextHandler {
  return async (context, request) => {
    const id = request.params['exec'] as string;
    const engine = await context.execs.engineOf(id, request.signal);
    if (engine === undefined) throw missing(`Exec ${id} not found`);
    return passTo(engine, request, { path: `/exec/${encodeURIComponent(id)}${call}` });
  };
}
