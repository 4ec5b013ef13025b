import { ApiError, Filters, jsonResponse, type HttpRequest } from '../../engine-api/index.js';
import type { Engine, EnginePart } from '../model/index.js';
import { ask, healthyEngines, type ApiContext, type ContextHandler } from './context.js';
import { describeError } from './refusal.js';

/** An engine's response to a prune: lists of the removed names, ids or entries, and the number of bytes freed. */
type Pruned = Readonly<Record<string, unknown>>;

/** What can be pruned, and which part of an engine must be refreshed afterwards. */
const PARTS = {
  containers: 'containers',
  images: 'images',
  networks: 'networks',
  volumes: 'volumes',
  build: undefined,
} as const satisfies Readonly<Record<string, EnginePart | undefined>>;

/** Lists in the response that contain names which are unique only per engine. */
const LISTS_OF_NAMES = ['NetworksDeleted', 'VolumesDeleted'];

/** `POST /{kind}/prune`: each engine removes what it does not need. The filter `node=NAME` selects engines. */
export function prune(kind: keyof typeof PARTS): ContextHandler {
  return async (context, request) => {
    const { engines, query } = chosen(context, request);
    const settled = await Promise.allSettled(engines.map((engine) => pruneOne(request, engine, kind, query)));
    request.signal.throwIfAborted();
    const answers = settled.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    const failures = settled.flatMap((result, at) =>
      result.status === 'rejected' ? [`${engines[at]?.view.name}: ${describeError(result.reason).message}`] : [],
    );
    if (failures.length > 0 && answers.length === 0) throw new ApiError('system', failures.join('; '));
    if (failures.length > 0) context.log.warn({ failures }, 'not all engines could be pruned');
    return jsonResponse(200, answers.reduce(unite, {}));
  };
}

async function pruneOne(
  request: HttpRequest,
  engine: Engine,
  kind: keyof typeof PARTS,
  query: Readonly<Record<string, string>>,
): Promise<Pruned> {
  const answer = await ask<Pruned>(engine, request, { method: 'POST', path: `/${kind}/prune`, query });
  const part = PARTS[kind];
  // Volumes and networks of the removed containers count as unused from now on.
  if (part !== undefined) await engine.refresh(part).catch(() => undefined);
  return Object.fromEntries(
    Object.entries(answer).map(([key, value]) => [
      key,
      LISTS_OF_NAMES.includes(key) && Array.isArray(value) ? value.map((name) => `${engine.view.name}/${name}`) : value,
    ]),
  );
}

/** The engines to ask, and the query without the filters that only the manager understands. */
function chosen(
  context: ApiContext,
  { query }: HttpRequest,
): { readonly engines: readonly Engine[]; readonly query: Readonly<Record<string, string>> } {
  const nodes = Filters.parse(query).get('node');
  if (nodes.length === 0) return { engines: healthyEngines(context), query: Object.fromEntries(query) };
  const engines = healthyEngines(context).filter(({ view }) => nodes.includes(view.name) || nodes.includes(view.id));
  if (engines.length === 0) throw new ApiError('not-found', `No healthy node ${nodes.join(', ')}`);
  return { engines, query: Object.fromEntries(Filters.replace(query, 'node', [])) };
}

/** Merges two responses: concatenates lists and adds numbers. */
export function unite(left: Pruned, right: Pruned): Pruned {
  const keys = new Set([...Object.keys(left), ...Object.keys(right)]);
  return Object.fromEntries([...keys].map((key) => [key, unitedValue(left[key], right[key])]));
}

function unitedValue(left: unknown, right: unknown): unknown {
  if (Array.isArray(left) && Array.isArray(right)) return [...left, ...right] as unknown[];
  if (isNumber(left) && isNumber(right)) return sum(left, right);
  return left ?? right;
}

function isNumber(value: unknown): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint';
}

function sum(left: number | bigint, right: number | bigint): number | bigint {
  const total = BigInt(left) + BigInt(right);
  return total > BigInt(Number.MAX_SAFE_INTEGER) ? total : Number(total);
}
