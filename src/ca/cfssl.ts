import { Code, errorText, invalid, SwarmError } from '../base/index.js';
import type { PeerIdentity } from '../rpc/index.js';
import type { Certificate } from './certificate.js';
import { CA_ROLE, MANAGER_ROLE } from './roles.js';
import { toX509, x509 } from './x509.js';

/** CFSSL profile for cross-signing a root. Source: SwarmKit. */
const CROSS_SIGN_PROFILE = 'CA';

// Source: RFC 5280 4.2.1.9.
const BASIC_CONSTRAINTS = '2.5.29.19';

/** Status codes that allow a retry: timeout, too many requests. */
const PASSING_STATUSES: ReadonlySet<number> = new Set([408, 429]);

/**
 * Error codes, divided by 1000, for problems of the service itself: its key, its certificates or other services.
 * Source: CFSSL's package `errors`.
 */
const OWN_FAULTS: ReadonlySet<number> = new Set([2, 3, 4, 6, 7]);

/** Limits for the service's error messages in our errors: count, and length in characters. */
const MESSAGES_MAX = 8;
const MESSAGE_CHARS_MAX = 512;

/** A name in CFSSL's format. */
interface CfsslName {
  readonly C?: string;
  readonly ST?: string;
  readonly L?: string;
  readonly O?: string;
  readonly OU?: string;
}

/** The body for CFSSL's `sign` endpoint, with the fields that SwarmKit sends. */
interface CfsslRequest {
  readonly hosts: readonly string[] | null;
  readonly certificate_request: string;
  readonly subject: { readonly CN: string; readonly names: readonly CfsslName[]; readonly SerialNumber: string };
  readonly profile: string;
  readonly crl_override: string;
  readonly label: string;
  readonly extensions?: readonly { readonly id: string; readonly critical: boolean; readonly value: string }[];
}

/** Requests a node certificate. The CA sets the names itself and uses only the key of the CSR. */
export function leafRequest(csrPem: string, { nodeId, role, clusterId }: PeerIdentity): CfsslRequest {
  return {
    hosts: [role, nodeId, ...(role === MANAGER_ROLE ? [CA_ROLE] : [])],
    certificate_request: csrPem,
    subject: { CN: nodeId, names: [{ O: clusterId, OU: role }], SerialNumber: '' },
    profile: '',
    crl_override: '',
    label: '',
  };
}

/** Requests a cross-signed root. CFSSL reads constraints only from the body, not from the CSR. */
export function crossSignRequest(csrPem: string, root: Certificate): CfsslRequest {
  const constraints = toX509(root).getExtension(x509.BasicConstraintsExtension);
  return {
    hosts: null,
    certificate_request: csrPem,
    subject: { CN: root.commonName, names: namesOf(root), SerialNumber: '' },
    profile: CROSS_SIGN_PROFILE,
    crl_override: '',
    label: '',
    extensions:
      constraints === null
        ? []
        : [
            {
              id: BASIC_CONSTRAINTS,
              critical: constraints.critical,
              value: Buffer.from(constraints.value).toString('hex'),
            },
          ],
  };
}

/**
 * The PEM certificate in a response. Throws InvalidArgument if the service refused the request, and Unavailable if the
 * response is not valid CFSSL, so that the caller may retry.
 */
export function certificateInAnswer(status: number, body: Uint8Array): string {
  const text = new TextDecoder().decode(body);
  if (status !== 200) {
    if (isRefusal(status, text)) throw refusal(fieldsOf(parsed(text))['errors']);
    throw new SwarmError(Code.UNAVAILABLE, `unexpected status code in CSR response: ${status} - ${shown(text)}`);
  }
  const { success, result, errors } = fieldsOf(parsed(text));
  if (success !== true || result === undefined || result === null) throw refusal(errors);
  const { certificate } = fieldsOf(result);
  if (typeof certificate !== 'string') {
    throw invalid('invalid result certificate field type: it must be a string');
  }
  return certificate;
}

/** Whether the service refused this request, instead of being unable to sign at the moment. */
function isRefusal(status: number, text: string): boolean {
  if (status < 400 || status >= 500 || PASSING_STATUSES.has(status)) return false;
  let answer: unknown;
  try {
    answer = JSON.parse(text);
  } catch {
    return false;
  }
  const { success, errors } = fieldsOf(answer);
  if (success !== false || !Array.isArray(errors)) return false;
  return !errors.some((entry) => OWN_FAULTS.has(Math.floor(Number(fieldsOf(entry)['code']) / 1000)));
}

function refusal(errors: unknown): SwarmError {
  const messages = Array.isArray(errors) ? errors.slice(0, MESSAGES_MAX).map(messageText) : [];
  return invalid(
    messages.length > 0 ? `response errors: [${messages.join(' ')}]` : 'certificate signing request failed',
  );
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new SwarmError(Code.UNAVAILABLE, `unable to parse JSON response: ${errorText(error)}`, { cause: error });
  }
}

function messageText(entry: unknown): string {
  const { code, message } = fieldsOf(entry);
  return `{${typeof code === 'number' ? code : 0} ${shown(typeof message === 'string' ? message : '')}}`;
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? { ...value } : {};
}

function shown(text: string): string {
  return text.length > MESSAGE_CHARS_MAX ? `${text.slice(0, MESSAGE_CHARS_MAX)}…` : text;
}

/** CFSSL groups name fields by position: the n-th value of each field belongs to the n-th name. */
function namesOf(root: Certificate): readonly CfsslName[] {
  const { subjectName } = toX509(root);
  const kinds = ['C', 'ST', 'L', 'O', 'OU'] as const;
  const values = kinds.map((kind) => [kind, subjectName.getField(kind)] as const);
  const count = Math.max(0, ...values.map(([, list]) => list.length));
  return Array.from({ length: count }, (_, at) =>
    Object.fromEntries(values.flatMap(([kind, list]) => (list[at] === undefined ? [] : [[kind, list[at]]]))),
  );
}
