import { createHash, createPublicKey, verify, type JsonWebKey } from 'node:crypto';

import type { Clock } from '../base/index.js';
import { generateKey, keyPem, signingAlgorithm, type PrivateKey } from '../ca/index.js';
import { x509 } from '../ca/x509.js';
import type { WebAnswer, WebRequest } from '../features/proxy/manager/index.js';
import { SIM_CRYPTO } from './crypto.js';
import type { SimInternet } from './internet.js';

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

/** Let's Encrypt's token buckets: their size, and the time in which one token returns. */
const LIMITS = {
  orders: [300, 36_000],
  failures: [5, 12 * MINUTE_MS],
  'failures in a row': [1152, DAY_MS],
  duplicates: [5, 34 * 60 * MINUTE_MS],
} as const;

interface Order {
  readonly name: string;
  readonly thumbprint: string;
  readonly replaces: string | undefined;
  status: 'pending' | 'ready' | 'processing' | 'valid' | 'invalid';
  error?: { readonly detail: string };
  chain?: string;
}

export interface Signer {
  readonly name: string;
  readonly key: PrivateKey;
  readonly pem: string;
  readonly keyPem: string;
}

/** Makes a certificate with a new key, or for the key in `publicKey`. One without names is a CA. */
export async function signCertificate(
  name: string,
  fields: {
    names?: readonly string[];
    fromMs: number;
    untilMs: number;
    issuer?: Signer;
    publicKey?: x509.PublicKey;
    serial?: string;
  },
): Promise<Signer> {
  const { names = [], fromMs, untilMs, issuer, publicKey, serial = '01' } = fields;
  const key = await generateKey(SIM_CRYPTO);
  const alternatives = new x509.SubjectAlternativeNameExtension(names.map((value) => ({ type: 'dns', value })));
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serial,
      subject: `CN=${name}`,
      issuer: `CN=${issuer?.name ?? name}`,
      notBefore: new Date(fromMs),
      notAfter: new Date(untilMs),
      publicKey: publicKey ?? key.publicKey,
      signingKey: (issuer?.key ?? key).signingKey,
      signingAlgorithm: signingAlgorithm(key.kind),
      extensions: [
        names.length === 0 ? new x509.BasicConstraintsExtension(true) : alternatives,
        new x509.AuthorityKeyIdentifierExtension('ca11'),
      ],
    },
    SIM_CRYPTO,
  );
  return { name, key, pem: `${certificate.toString('pem')}\n`, keyPem: keyPem(key) };
}

/** A CA that speaks ACME, checks signatures and nonces, and has the rate limits of Let's Encrypt. */
export class SimAcmeCa {
  readonly directory: string;
  readonly orders: Order[] = [];
  readonly issued: { readonly name: string; readonly atMs: number; readonly renewalId: string }[] = [];
  /** The limits that a client has run into. */
  readonly exceeded: string[] = [];
  /** Contacts by thumbprint. */
  readonly accounts = new Map<string, { readonly jwk: JsonWebKey; contact: unknown }>();
  lifeMs = 90 * DAY_MS;
  /** The CA's own view of DNS, if it differs from the leader's. */
  dns: Map<string, readonly string[]> | undefined;
  /** The suggested times of renewal, by the certificate's id. Undefined if the CA has no Renewal Information. */
  windows: Map<string, readonly [startMs: number, endMs: number]> | undefined;
  /** Answers in place of the CA. A step is the first part of the path, such as `finalize`. */
  before: (step: string) => WebAnswer | undefined = () => undefined;
  /** Called when a request has had its effect, before the client has the answer. */
  after: (step: string) => void = () => undefined;
  readonly #nonces = new Set<string>();
  #nonceCount = 0;
  readonly #refilledMs = new Map<string, number>();
  #root: Promise<Signer> | undefined;

  constructor(
    readonly host: string,
    readonly internet: SimInternet,
    readonly clock: Clock,
  ) {
    this.directory = this.#url('directory');
    this.start();
  }

  start(): void {
    this.internet.servers.set(this.host, async (request) => {
      const [, step = '', id = ''] = new URL(request.url).pathname.split('/');
      const answer = this.before(step) ?? (await this.#answer(step, id, request));
      const nonce = `nonce${++this.#nonceCount}`;
      // Real CAs forget some nonces too.
      if (this.#nonceCount % 7 !== 0) this.#nonces.add(nonce);
      this.after(step);
      return { ...answer, headers: { 'replay-nonce': nonce, ...answer.headers } };
    });
  }

  stop(): void {
    this.internet.servers.delete(this.host);
  }

  async #answer(step: string, id: string, { url, body }: WebRequest): Promise<WebAnswer> {
    if (body === undefined) return this.#read(step, id);
    const jws = JSON.parse(body) as { protected: string; payload: string; signature: string };
    const header = decoded(jws.protected) as { nonce: string; url: string; jwk?: JsonWebKey; kid?: string };
    if (!this.#nonces.delete(header.nonce)) return problem(400, 'badNonce');
    const jwk = header.jwk ?? this.accounts.get(header.kid?.split('/').at(-1) ?? '')?.jwk;
    if (jwk === undefined) return problem(400, 'accountDoesNotExist');
    const key = { key: createPublicKey({ key: jwk, format: 'jwk' }), dsaEncoding: 'ieee-p1363' } as const;
    const isSigned = verify(
      'sha256',
      Buffer.from(`${jws.protected}.${jws.payload}`),
      key,
      Buffer.from(jws.signature, 'base64url'),
    );
    if (!isSigned || header.url !== url) return problem(400, 'malformed');
    const thumbprint = createHash('sha256')
      .update(JSON.stringify(jwk, ['crv', 'kty', 'x', 'y']))
      .digest('base64url');
    const payload = jws.payload === '' ? {} : (decoded(jws.payload) as Payload);
    if (step === 'new-order') return this.#newOrder(thumbprint, payload);
    if (step === 'new-account' || step === 'account') {
      if (step === 'account' || !this.accounts.has(thumbprint))
        this.accounts.set(thumbprint, { jwk, contact: payload.contact });
      return json(
        { contact: this.accounts.get(thumbprint)?.contact },
        { location: this.#url(`account/${thumbprint}`) },
      );
    }
    const order = this.orders[Number(id)];
    return order?.thumbprint === thumbprint ? await this.#advance(step, id, order, payload) : problem(404, 'malformed');
  }

  #read(step: string, id: string): WebAnswer {
    const window = step === 'renewal-info' ? this.windows?.get(id) : undefined;
    const [start, end] = (window ?? []).map((ms) => new Date(ms).toISOString());
    if (window !== undefined) return json({ suggestedWindow: { start, end } }, { 'retry-after': '21600' });
    const [newNonce, newAccount, newOrder] = ['new-nonce', 'new-account', 'new-order'].map((path) => this.#url(path));
    const renewalInfo = this.windows && this.#url('renewal-info');
    return step === 'directory' || step === 'new-nonce'
      ? json({ newNonce, newAccount, newOrder, renewalInfo })
      : problem(404, 'malformed');
  }

  #newOrder(thumbprint: string, { identifiers, replaces }: Payload): WebAnswer {
    const name = identifiers?.[0]?.value ?? '';
    if (
      replaces !== undefined &&
      this.orders.some((order) => order.replaces === replaces && order.status !== 'invalid')
    ) {
      return problem(409, 'alreadyReplaced');
    }
    for (const limit of Object.keys(LIMITS) as (keyof typeof LIMITS)[]) {
      const [size, periodMs] = LIMITS[limit];
      const waitMs = (this.#refilledMs.get(bucketOf(limit, name)) ?? 0) - (size - 1) * periodMs - this.clock.nowMs();
      if (waitMs <= 0) continue;
      this.exceeded.push(limit);
      return problem(429, 'rateLimited', { 'retry-after': `${Math.ceil(waitMs / 1000)}` });
    }
    this.#spend('orders', name);
    const id = this.orders.push({ name, thumbprint, replaces, status: 'pending' }) - 1;
    return json({ status: 'pending' }, { location: this.#url(`order/${id}`) });
  }

  async #advance(step: string, id: string, order: Order, { csr = '' }: Payload): Promise<WebAnswer> {
    if (step === 'certificate') return { status: 200, headers: {}, body: order.chain ?? '' };
    if (step === 'challenge' && order.status === 'pending') await this.#validate(order, `token${id}`);
    if (step === 'finalize') {
      if (order.status !== 'ready') return problem(403, 'orderNotReady');
      order.chain = await this.#issue(order.name, new x509.Pkcs10CertificateRequest(Buffer.from(csr, 'base64url')));
      order.status = 'processing';
      this.clock.setTimer(1_500, () => (order.status = 'valid'));
    }
    const [authorization, url, finalize, certificate] = ['authorization', 'challenge', 'finalize', 'certificate'].map(
      (path) => this.#url(`${path}/${id}`),
    );
    if (step !== 'authorization')
      return json({ status: order.status, authorizations: [authorization], finalize, certificate });
    const status = order.status === 'pending' || order.status === 'invalid' ? order.status : 'valid';
    return json({ status, challenges: [{ type: 'dns-01' }, { type: 'http-01', status, url, error: order.error }] });
  }

  /** Asks the name's last address. */
  async #validate(order: Order, token: string): Promise<void> {
    const { name, thumbprint } = order;
    const address = (this.dns ?? this.internet.dns)?.get(name)?.at(-1) ?? 'no address';
    const request = { url: `https://${name}/.well-known/acme-challenge/${token}`, method: 'GET', address } as const;
    const answer = await this.internet.request(request, new AbortController().signal).catch(() => undefined);
    order.status = answer?.body === `${token}.${thumbprint}` ? 'ready' : 'invalid';
    if (order.status === 'ready') return void this.#refilledMs.delete(bucketOf('failures in a row', name));
    order.error = { detail: `${address}: the challenge for ${name} has failed` };
    this.#spend('failures', name);
    this.#spend('failures in a row', name);
  }

  async #issue(name: string, { publicKey }: x509.Pkcs10CertificateRequest): Promise<string> {
    const atMs = this.clock.nowMs();
    const issuer = await (this.#root ??= signCertificate(this.host, { fromMs: atMs, untilMs: atMs + 3650 * DAY_MS }));
    // The first bit is set, so DER needs a zero before it.
    const serial = `00${(0x8000 + this.issued.length).toString(16)}`;
    const renewalId = ['ca11', serial].map((hex) => Buffer.from(hex, 'hex').toString('base64url')).join('.');
    this.issued.push({ name, atMs, renewalId });
    this.#spend('duplicates', name);
    const leaf = await signCertificate(name, {
      names: [name],
      fromMs: atMs,
      untilMs: atMs + this.lifeMs,
      issuer,
      publicKey,
      serial,
    });
    return leaf.pem + issuer.pem;
  }

  #spend(limit: keyof typeof LIMITS, name: string): void {
    const bucket = bucketOf(limit, name);
    this.#refilledMs.set(bucket, Math.max(this.#refilledMs.get(bucket) ?? 0, this.clock.nowMs()) + LIMITS[limit][1]);
  }

  #url(path: string): string {
    return `https://${this.host}/${path}`;
  }
}

interface Payload {
  readonly contact?: readonly string[];
  readonly identifiers?: readonly { readonly value: string }[];
  readonly replaces?: string;
  readonly csr?: string;
}

export function problem(status: number, type: string, headers: WebAnswer['headers'] = {}): WebAnswer {
  return { ...json({ type: `urn:ietf:params:acme:error:${type}`, detail: `that is ${type}` }, headers), status };
}

function json(value: object, headers: WebAnswer['headers'] = {}): WebAnswer {
  return { status: 200, headers, body: JSON.stringify(value) };
}

function decoded(text: string): unknown {
  return JSON.parse(Buffer.from(text, 'base64url').toString());
}

function bucketOf(limit: keyof typeof LIMITS, name: string): string {
  return limit === 'orders' ? limit : `${limit} ${name}`;
}
