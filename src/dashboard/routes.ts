import { invalid, type Clock, type Logger } from '../base/index.js';
import type { HttpResponse } from '../engine-api/index.js';
import { dismiss, readFindings } from '../features/findings/manager/index.js';
import { checkPaths } from '../features/paths/manager/index.js';
import { granted } from '../features/users/model/index.js';
import { parseLossIds } from '../specs/losses.js';
import type { ActionContext } from './action-context.js';
import { ACTION_TARGETS, parseAction, perform, planAction } from './actions.js';
import { snapshotRows } from './backups.js';
import { chartData } from './charts.js';
import { cronJobRows } from './cron-jobs.js';
import { stackDetail } from './deployments.js';
import type { Feed } from './feed.js';
import { historyList } from './history.js';
import { bodyOf, events, json, packedJson } from './http.js';
import { linkFaults, type AskLink } from './links.js';
import { searchLogs } from './log-search.js';
import { logEvents, parseLogQuery } from './logs.js';
import { CALL_TIMEOUT_MS, callOf } from './manager.js';
import type { MaskedManager } from './mask.js';
import type { Action, PathsDetail } from './model/details.js';
import type { Right } from './model/roles.js';
import type { Viewer } from './model/rows.js';
import { configRows, secretRows } from './payloads.js';
import { allowAction, audited, auditRefusal, withOwnLogs, type RequestContext } from './permissions.js';
import { networksDetail, serviceDetail, taskDetail } from './questions.js';
import { stackRequests } from './requests.js';
import { stackRows } from './stacks.js';
import type { Terminals } from './terminals.js';
import type { UsageReader } from './usage.js';
import { volumeRows } from './volumes.js';

/** All that a route can reach. The signal of the request also aborts when the session ends. */
export interface Asked extends RequestContext {
  /** @throws Unavailable if this node is no manager. */
  readonly manager: () => MaskedManager;
  readonly feed: Feed;
  readonly terminals: Terminals;
  readonly usage: UsageReader;
  readonly askLink: AskLink | undefined;
  readonly options: { readonly version: string; readonly socket?: string };
  readonly clock: Clock;
  readonly log: Logger;
}

interface Route {
  readonly role: Right;
  readonly answer: (asked: Asked) => HttpResponse | Promise<HttpResponse>;
}

/** Everything that a session can request. No other request is passed on. */
export const ROUTES: ReadonlyMap<string, Route> = new Map<string, Route>([
  ['GET /viewer', { role: 'view', answer: viewer }],
  ['GET /picture', { role: 'view', answer: picture }],
  ['GET /live', { role: 'view', answer: live }],
  ['GET /service', { role: 'view', answer: aboutOne(serviceDetail) }],
  ['GET /task', { role: 'view', answer: task }],
  ['GET /networks', { role: 'view', answer: aboutAll(networksDetail) }],
  ['GET /stacks', { role: 'view', answer: allStacks }],
  ['GET /stack', { role: 'view', answer: stack }],
  ['GET /links', { role: 'view', answer: links }],
  ['GET /requests', { role: 'view', answer: aboutOne(stackRequests) }],
  ['GET /cron', { role: 'view', answer: aboutOne(cronJobRows) }],
  ['GET /secrets', { role: 'view', answer: aboutAll(secretRows) }],
  ['GET /configs', { role: 'view', answer: aboutAll(configRows) }],
  ['GET /volumes', { role: 'view', answer: volumes }],
  ['GET /snapshots', { role: 'operate', answer: aboutOne(snapshotRows) }],
  ['GET /usage', { role: 'view', answer: uses }],
  ['GET /charts', { role: 'view', answer: async (asked) => json(await chartData(asked)) }],
  ['GET /history', { role: 'view', answer: async (asked) => json(await historyList(asked)) }],
  ['GET /logs', { role: 'view', answer: logs }],
  ['GET /logs/search', { role: 'view', answer: foundLogs }],
  ['POST /logout', { role: 'view', answer: logout }],
  ['POST /plan', { role: 'deploy', answer: plan }],
  ['POST /do', { role: 'deploy', answer: act }],
  ['POST /dismiss', { role: 'operate', answer: dismissFinding }],
  ['POST /paths', { role: 'operate', answer: paths }],
  ['POST /terminal', { role: 'exec', answer: (asked) => asked.terminals.open(asked) }],
  ['POST /terminal/input', { role: 'exec', answer: (asked) => asked.terminals.type(asked) }],
]);

function viewer({ session: { name, role, pass }, options: { version, socket } }: Asked): HttpResponse {
  const stacks = pass && granted(pass.user, 'stacks');
  return json({
    name,
    role,
    version,
    ...(stacks && { stacks }),
    ...(socket === undefined ? {} : { socket }),
  } satisfies Viewer);
}

async function picture({ request: { headers, signal }, feed }: Asked): Promise<HttpResponse> {
  return packedJson(await feed.picture(signal), headers);
}

/** Browsers that reconnect send the number of the last message that they received. */
function live({ request: { headers, query, signal }, feed }: Asked): HttpResponse {
  const after = Number(headers.get('last-event-id') ?? query.get('after') ?? Number.NaN);
  if (!Number.isSafeInteger(after) || after < 0) throw invalid('after: must be the number of a message');
  return events(feed.follow(after, signal));
}

function aboutOne(
  question: (manager: MaskedManager, id: string, signal: AbortSignal, nowMs: number) => Promise<object>,
): Route['answer'] {
  return async ({ request: { query, signal }, manager, clock }) =>
    json(await question(manager(), query.get('id') ?? '', signal, clock.nowMs()));
}

function aboutAll(question: (manager: MaskedManager, signal: AbortSignal) => Promise<object>): Route['answer'] {
  return async ({ request, manager }) => json(await question(manager(), request.signal));
}

async function task({ request: { query, signal }, manager, options }: Asked): Promise<HttpResponse> {
  return json(await taskDetail(manager(), query.get('id') ?? '', signal, options.socket));
}

async function allStacks({ request: { signal }, manager, feed }: Asked): Promise<HttpResponse> {
  return json(await stackRows(manager(), feed.swarm, signal));
}

async function stack({ request: { query, signal }, manager, feed }: Asked): Promise<HttpResponse> {
  return json(await stackDetail(manager(), query.get('id') ?? '', feed.swarm, signal));
}

async function links({ request: { query, signal }, manager, feed, askLink, clock }: Asked): Promise<HttpResponse> {
  if (askLink === undefined) return json([]);
  const { services } = await manager().control.listServices({}, callOf({ signal }));
  return json(await linkFaults(query.get('id') ?? '', { services, swarm: feed.swarm }, { askLink, clock }, signal));
}

async function volumes({ request, manager, feed }: Asked): Promise<HttpResponse> {
  return json(await volumeRows(manager(), feed.swarm, request.signal));
}

async function uses({ request: { headers, query, signal }, usage }: Asked): Promise<HttpResponse> {
  const node = query.get('node');
  const service = query.get('service');
  if (node === null && service === null) return packedJson(await usage.readNodes(signal), headers);
  return json(await usage.read({ ...(node && { node }), ...(service && { service }) }, signal));
}

function logs(asked: Asked): HttpResponse {
  const { query, signal } = asked.request;
  return events(logEvents(withOwnLogs(asked, asked.manager()), parseLogQuery(query), signal));
}

async function foundLogs(asked: Asked): Promise<HttpResponse> {
  const { query, signal } = asked.request;
  return json(await searchLogs(withOwnLogs(asked, asked.manager()), query, asked.clock, signal));
}

function logout({ session }: Asked): HttpResponse {
  session.end('you have logged out');
  return { status: 204 };
}

async function plan(asked: Asked): Promise<HttpResponse> {
  const action = parseAction(await bodyOf(asked.request));
  const context = await contextOf(asked, action).catch(auditRefusal(asked, action.kind, targetOf(action)));
  return json(await planAction(action, context));
}

async function act(asked: Asked): Promise<HttpResponse> {
  const body = (await bodyOf(asked.request)) as Partial<Readonly<Record<'action' | 'version' | 'lose', unknown>>>;
  const action = parseAction(body.action);
  const { version, lose = '' } = body;
  if (typeof lose !== 'string') throw invalid('lose: must be the ids of losses, with commas between them');
  if (typeof version !== 'string') throw invalid('version: must be that of the plan');
  await audited(asked, action.kind, targetOf(action), async () =>
    perform(action, version, await contextOf(asked, action), parseLossIds(lose)),
  );
  asked.log.info({ module: 'dashboard', by: asked.session.name, ...action }, 'changed from the dashboard');
  return { status: 204 };
}

async function dismissFinding(asked: Asked): Promise<HttpResponse> {
  const { request, session, manager, feed, log } = asked;
  const { id } = (await bodyOf(request)) as { readonly id?: unknown };
  if (typeof id !== 'string') throw invalid('id: must be that of a finding');
  const call = { signal: request.signal, timeoutMs: CALL_TIMEOUT_MS };
  await audited(asked, 'dismiss', id, () =>
    manager().unmasked(({ control }) => dismiss(control, feed.swarm.health.findings, id, call)),
  );
  log.info({ module: 'dashboard', by: session.name, kind: 'dismiss', finding: id }, 'changed from the dashboard');
  return { status: 204 };
}

async function paths({ request, manager }: Asked): Promise<HttpResponse> {
  const { summary, unchecked, ways, findings } = await checkPaths(manager().paths, request.signal);
  // A follower learns the result when it asks the other managers.
  if (findings !== undefined) await readFindings(manager().operator, callOf(request), true);
  return json({
    summary: `${summary} ${ways.summary}`,
    unchecked: [...new Set([...unchecked, ...ways.unchecked])],
  } satisfies PathsDetail);
}

async function contextOf(asked: Asked, action: Action): Promise<ActionContext> {
  const manager = await allowAction(asked, action, asked.manager());
  const { session, feed, options, clock, request } = asked;
  const actor = { name: session.name, isUser: session.pass !== undefined };
  return { manager, actor, swarm: feed.swarm, socket: options.socket, nowMs: clock.nowMs(), signal: request.signal };
}

function targetOf(action: Action): string {
  return action[ACTION_TARGETS[action.kind] as keyof Action] ?? '';
}
