import { unescape } from 'node:querystring';

import { CONTROL_PATH } from '../../api/index.js';
import { objectName, TOKENS_READ, type AuditEvent } from '../../features/audit/manager/index.js';
import type { Store } from '../../store/index.js';
import { isPassOn, readJsonBody, type HttpAnswer, type IncomingRequest } from '../http/index.js';

/** Reads that hand out files, keys or a terminal. */
const TELLING_READS = /^\/(containers\/.+\/(archive|export|attach\/ws)|swarm\/unlockkey)$/;

/** Later steps of an exec or attach, whose first step is logged. */
const STEPS = /^\/(containers\/.+\/(resize|wait)|exec\/[^/]+\/(start|resize))$/;

/** Requests that clients repeat for one action, with its name. A build with BuildKit takes several connections. */
const RECURRING = new Map([
  ['GET /swarm', TOKENS_READ],
  ['POST /build', 'image build'],
  ['POST /grpc', 'image build'],
  ['POST /session', 'image build'],
]);

const NAMED_IN_BODY = /^\/(services|secrets|configs|networks|volumes)\/create$/;

const VERBS: Readonly<Record<string, string>> = { GET: 'read', HEAD: 'read', PUT: 'write', DELETE: 'remove' };

/** Whether a request is logged even if it is allowed. On a connection for swarmctl, each call is logged instead. */
export function isAudited(request: IncomingRequest): boolean {
  const { method } = request;
  if (method === 'HEAD' || method === 'OPTIONS') return false;
  if (isRecurring(request) || plainPath(request) === CONTROL_PATH) return false;
  return method === 'GET'
    ? TELLING_READS.test(plainPath(request))
    : method !== 'POST' || !STEPS.test(plainPath(request));
}

/** Whether a request that is allowed shares one entry with its repetitions. */
export function isRecurring(request: IncomingRequest): boolean {
  return RECURRING.has(`${request.method} ${plainPath(request)}`);
}

export function plainPath({ path }: IncomingRequest): string {
  return unescape(path.replace(/^\/v[0-9.]+(?=\/)/, ''));
}

/** `POST /services/ID/update` is the action `service update`. Of a body, only the name is taken. */
export async function auditEventOf(
  request: IncomingRequest,
  user: string,
  store: Pick<Store, 'view'> | undefined,
): Promise<AuditEvent> {
  const { method, query, peer } = request;
  const path = plainPath(request);
  const address = peer?.address ?? '';
  const known = path === CONTROL_PATH ? 'swarmctl connect' : RECURRING.get(`${method} ${path}`);
  if (known !== undefined) return { user, address, action: known, object: '' };
  const [noun = '', ...rest] = path.slice(1).split('/');
  const last =
    method === 'POST' || (method !== 'DELETE' && rest.length > 1) || rest[0] === 'json' ? rest.pop() : undefined;
  const action = [noun.replace(/s$/, ''), VERBS[method], last === 'json' ? undefined : last].filter(Boolean).join(' ');
  const given = NAMED_IN_BODY.test(path)
    ? await nameIn(request)
    : rest.join('/') || (query.get('name') ?? query.get('fromImage') ?? '');
  return { user, address, action, object: store?.view((tx) => objectName(tx, given)) ?? given };
}

async function nameIn(request: IncomingRequest): Promise<string> {
  try {
    return (await readJsonBody(request)).string('Name');
  } catch {
    return '';
  }
}

export function refusalIn(answer: HttpAnswer): string | undefined {
  if (isPassOn(answer) || answer.status !== 403 || typeof answer.body !== 'string') return undefined;
  return (JSON.parse(answer.body) as { readonly message: string }).message;
}

/** Only the status of a failure, because its text may quote the body. */
export function resultIn(answer: HttpAnswer): string {
  if (isPassOn(answer)) return 'passed to the engine';
  if (answer.status < 300) return 'ok';
  const refusal = refusalIn(answer);
  return refusal === undefined ? `failed: status ${answer.status}` : `refused: ${refusal}`;
}
