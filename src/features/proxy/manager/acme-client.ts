import {
  errorText,
  isBug,
  isObject,
  oneLine,
  readJson,
  refusal,
  sleep,
  within,
  type Clock,
} from '../../../base/index.js';
import { createCsrFor, parsePrivateKey, signingAlgorithm, type PrivateKey, type WebCrypto } from '../../../ca/index.js';
import type { OutsideWeb, WebAnswer, WebRequest } from './outside-web.js';

const REQUEST_TIMEOUT_MS = 30_000;
/** The most attempts of one request. A CA may refuse any nonce, and sends a new nonce with the refusal. */
const NONCE_TRIES_MAX = 10;
/** The most polls of one order. An order that takes longer counts as a failure, and is continued later. */
const POLLS_MAX = 60;
const POLL_MS = 1_000;
const POLL_MS_MAX = 10_000;
/**
 * The waits after a 404. Let's Encrypt reads from database replicas, which may not yet have what it has just created.
 */
const NOT_FOUND_WAITS_MS = [1_000, 2_000, 4_000, 8_000, 15_000];
const QUOTE_LENGTH_MAX = 400;
const ERROR_PREFIX = 'urn:ietf:params:acme:error:';

type Json = Readonly<Record<string, unknown>>;
type Answer = WebAnswer & { readonly json: Json };

/** Why the order of a certificate has failed, with either the HTTP or the DNS challenge. */
export class AcmeError extends Error {
  constructor(
    message: string,
    /**
     * `unusable`: no order can work, as when the CA does not answer.
     * `limited`: this order may continue later, as after a rate limit.
     * `refused`: the CA has ended this order.
     */
    readonly kind: 'unusable' | 'limited' | 'refused',
    /** How long the CA has asked to wait, in its header Retry-After. */
    readonly waitMs = 0,
    /** The HTTP status, if the CA has answered. */
    readonly status = 0,
  ) {
    super(oneLine(message).slice(0, QUOTE_LENGTH_MAX));
  }
}

export interface AcmeOptions {
  readonly directory: string;
  readonly roots: string;
  readonly email: string;
  readonly keyPem: string;
}

export interface AcmeDeps {
  readonly web: OutsideWeb;
  readonly clock: Clock;
  readonly crypto: WebCrypto;
}

/** The part of ACME (RFC 8555) that orders one name by HTTP-01, and Renewal Information (RFC 9773). */
export class AcmeClient {
  readonly #options: AcmeOptions;
  readonly #deps: AcmeDeps;
  #session: Promise<{ directory: Json; key: PrivateKey; kid: string }> | undefined;
  #nonce: string | undefined;

  constructor(options: AcmeOptions, deps: AcmeDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /**
   * Returns the URL of a new order.
   * @param replaces the renewal id of the current certificate, or empty. It exempts the order from rate limits.
   */
  async begin(name: string, replaces: string, signal: AbortSignal): Promise<string> {
    const { directory } = await this.#openSession(signal);
    const isRenewal = replaces !== '' && directory['renewalInfo'] !== undefined;
    const order = { identifiers: [{ type: 'dns', value: name }], ...(isRenewal && { replaces }) };
    try {
      return urlIn((await this.#post(urlIn(directory['newOrder']), order, signal)).headers['location']);
    } catch (error) {
      // The CA may refuse `replaces`, as when the swarm was restored from a backup and the certificate has been
      // replaced since. The order is then repeated without it.
      if (isRenewal && error instanceof AcmeError && error.kind === 'refused') return this.begin(name, '', signal);
      throw error;
    }
  }

  /** Completes an order from whatever step it has reached, and returns the certificate chain in PEM. */
  async finish(url: string, name: string, key: PrivateKey, signal: AbortSignal): Promise<string> {
    const { clock, crypto } = this.#deps;
    const answered = new Set<string>();
    for (let polls = 0; polls < POLLS_MAX; polls++) {
      const answer = await this.#postToOrder(url, undefined, signal);
      const { status, certificate, finalize, authorizations, error } = answer.json;
      if (status === 'valid') return this.#download(urlIn(certificate), signal);
      if (status === 'ready') {
        const csr = base64url(await createCsrFor(crypto, key, name));
        if ((await this.#postToOrder(urlIn(finalize), { csr }, signal)).json['status'] === 'valid') continue;
      } else if (status !== 'processing') {
        for (const each of listIn(authorizations)) await this.#authorize(urlIn(each), answered, signal);
        if (status !== 'pending') throw new AcmeError(detailOf(error) ?? 'the order has expired', 'refused');
      }
      await sleep(clock, Math.min(Math.max(this.#waitMs(answer), POLL_MS), POLL_MS_MAX), signal);
    }
    throw new AcmeError('timed out waiting for the CA', 'limited');
  }

  /** The time window in which the CA wants a certificate renewed. Undefined if the CA names none. */
  async renewalWindow(id: string, signal: AbortSignal) {
    const { renewalInfo } = (await this.#openSession(signal)).directory;
    if (renewalInfo === undefined) return undefined;
    const answer = await this.#send({ url: `${urlIn(renewalInfo).replace(/\/$/, '')}/${id}`, method: 'GET' }, signal);
    const { start, end } = objectIn(answer.json['suggestedWindow']);
    const startMs = Date.parse(String(start));
    const endMs = Date.parse(String(end));
    return startMs < endMs ? { startMs, endMs, waitMs: this.#waitMs(answer) } : undefined;
  }

  /**
   * Tells the CA that the proxies are ready for the HTTP challenge. Throws the CA's reason if the challenge has failed.
   */
  async #authorize(url: string, answered: Set<string>, signal: AbortSignal): Promise<void> {
    const { status, challenges } = (await this.#postToOrder(url, undefined, signal)).json;
    if (status === 'valid') return;
    const challenge = listIn(challenges)
      .map(objectIn)
      .find(({ type }) => type === 'http-01');
    if (challenge === undefined) throw new AcmeError('the CA offers no HTTP challenge for this name', 'refused');
    if (status !== 'pending') {
      throw new AcmeError(detailOf(challenge['error']) ?? `the authorization is ${String(status)}`, 'refused');
    }
    if (challenge['status'] !== 'pending' || answered.has(url)) return;
    answered.add(url);
    await this.#postToOrder(urlIn(challenge['url']), {}, signal).catch((error: unknown) => {
      // A 409 is no error: the CA is already validating, at the request of an earlier leader.
      if (!hasStatus(error, 409)) throw error;
    });
  }

  /**
   * Downloads the chain. A 404 does not end the order, because its certificate already counts against the CA's limits.
   */
  async #download(url: string, signal: AbortSignal): Promise<string> {
    try {
      return (await this.#postToOrder(url, undefined, signal)).body;
    } catch (error) {
      throw hasStatus(error, 404) ? new AcmeError(errorText(error), 'limited') : error;
    }
  }

  /** Like `#post`, but repeats the request after a 404. */
  async #postToOrder(url: string, payload: Json | undefined, signal: AbortSignal): Promise<Answer> {
    for (const waitMs of NOT_FOUND_WAITS_MS) {
      try {
        return await this.#post(url, payload, signal);
      } catch (error) {
        if (!hasStatus(error, 404)) throw error;
      }
      await sleep(this.#deps.clock, waitMs, signal);
    }
    return this.#post(url, payload, signal);
  }

  #openSession(signal: AbortSignal) {
    return (this.#session ??= this.#register(signal).catch((error: unknown) => {
      this.#session = undefined;
      if (isBug(error)) throw error;
      throw new AcmeError(errorText(error), 'unusable', error instanceof AcmeError ? error.waitMs : 0);
    }));
  }

  /**
   * Reads the directory and registers the account. A CA that knows the key answers with the existing account, so its
   * URL need not be stored.
   */
  async #register(signal: AbortSignal) {
    const { directory: url, email, keyPem } = this.#options;
    const { json: directory, status } = await this.#send({ url, method: 'GET' }, signal);
    if (directory['newAccount'] === undefined) throw refusal(`the answer (HTTP ${status}) is not an ACME directory`);
    const key = await parsePrivateKey(this.#deps.crypto, keyPem, "the account's key");
    const contact = email === '' ? [] : [`mailto:${email}`];
    const signer = { directory, key, jwk: await jwkOf(this.#deps.crypto, key) };
    const account = await this.#sendSigned(
      signer,
      urlIn(directory['newAccount']),
      { termsOfServiceAgreed: true, contact },
      signal,
    );
    const session = { directory, key, kid: urlIn(account.headers['location']) };
    const known = account.json['contact'];
    if (Array.isArray(known) && known.join() !== contact.join())
      await this.#sendSigned(session, session.kid, { contact }, signal);
    return session;
  }

  /** Sends a request as the account. Without a payload, it only reads (POST-as-GET). */
  async #post(url: string, payload: Json | undefined, signal: AbortSignal): Promise<Answer> {
    const session = await this.#openSession(signal);
    try {
      return await this.#sendSigned(session, url, payload, signal);
    } catch (error) {
      // The session is dropped, so that the next request registers again. After an outage, the CA may have other URLs,
      // or may have lost the account.
      if (error instanceof AcmeError && error.kind === 'unusable') this.#session = undefined;
      throw error;
    }
  }

  async #sendSigned(
    { directory, key, ...identity }: { directory: Json; key: PrivateKey; kid?: string; jwk?: Json },
    url: string,
    content: Json | undefined,
    signal: AbortSignal,
  ): Promise<Answer> {
    const payload = content === undefined ? '' : base64url(JSON.stringify(content));
    let nonce = this.#nonce;
    this.#nonce = undefined;
    for (let tries = 1; ; tries++) {
      nonce ??= await this.#newNonce(directory, signal);
      const header = base64url(JSON.stringify({ alg: 'ES256', nonce, url, ...identity }));
      const signed = Buffer.from(`${header}.${payload}`);
      const signature = await this.#deps.crypto.subtle.sign(signingAlgorithm(key.kind), key.signingKey, signed);
      const body = JSON.stringify({ protected: header, payload, signature: base64url(new Uint8Array(signature)) });
      const answer = await this.#send({ url, method: 'POST', body }, signal);
      nonce = answer.headers['replay-nonce'];
      if (answer.json['type'] === `${ERROR_PREFIX}badNonce` && tries < NONCE_TRIES_MAX) continue;
      this.#nonce = nonce;
      if (answer.status >= 300) throw this.#problemIn(answer);
      return answer;
    }
  }

  async #newNonce(directory: Json, signal: AbortSignal): Promise<string> {
    const answer = await this.#send({ url: urlIn(directory['newNonce']), method: 'HEAD' }, signal);
    const nonce = answer.headers['replay-nonce'];
    if (nonce === undefined) throw new AcmeError(`the CA sent no nonce (HTTP ${answer.status})`, 'unusable');
    return nonce;
  }

  async #send(request: WebRequest, signal: AbortSignal): Promise<Answer> {
    const { web, clock } = this.#deps;
    const { roots } = this.#options;
    const sent = within(clock, REQUEST_TIMEOUT_MS, signal, (limited) => web.request({ ...request, roots }, limited));
    const answer = await sent.catch((error: unknown) => {
      throw new AcmeError(errorText(error), 'unusable');
    });
    const parsed = { ...answer, json: objectIn(readJson(answer.body)) };
    if (answer.status >= 500) throw this.#problemIn(parsed);
    return parsed;
  }

  #problemIn(answer: Answer): AcmeError {
    const { status, json } = answer;
    const isOfAccount = ['accountDoesNotExist', 'badNonce'].some((type) => json['type'] === ERROR_PREFIX + type);
    const kind = status >= 500 || isOfAccount ? 'unusable' : status === 429 ? 'limited' : 'refused';
    // `orderNotReady` means that another leader has finalized the order, with the same key. So it is continued later.
    const isFinalizedElsewhere = json['type'] === `${ERROR_PREFIX}orderNotReady`;
    return new AcmeError(
      detailOf(json) ?? `HTTP ${status}`,
      isFinalizedElsewhere ? 'limited' : kind,
      this.#waitMs(answer),
      status,
    );
  }

  /** How long the answer's Retry-After asks to wait, or 0. That header holds either seconds or a date. */
  #waitMs({ headers }: WebAnswer): number {
    const text = headers['retry-after'] ?? '';
    return (/^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - this.#deps.clock.nowMs()) || 0;
  }
}

/** The thumbprint of an account's key, which is part of the answer to each HTTP challenge. Source: RFC 7638. */
export async function thumbprintOf(crypto: WebCrypto, key: PrivateKey): Promise<string> {
  const text = Buffer.from(JSON.stringify(await jwkOf(crypto, key)));
  return base64url(new Uint8Array(await crypto.subtle.digest('SHA-256', text)));
}

/** The public key as a JSON Web Key. The thumbprint needs the fields in this order. */
async function jwkOf(crypto: WebCrypto, key: PrivateKey): Promise<Json> {
  const { crv, kty, x, y } = await crypto.subtle.exportKey('jwk', key.publicKey);
  return { crv, kty, x, y };
}

function hasStatus(error: unknown, status: number): boolean {
  return error instanceof AcmeError && error.status === status;
}

function base64url(data: string | Uint8Array): string {
  return Buffer.from(data).toString('base64url');
}

function urlIn(value: unknown): string {
  if (typeof value === 'string' && value.startsWith('https://')) return value;
  throw new AcmeError("the CA's answer lacks an https URL that ACME requires", 'unusable');
}

function objectIn(value: unknown): Json {
  return isObject(value) ? value : {};
}

function listIn(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function detailOf(problem: unknown): string | undefined {
  const { detail } = objectIn(problem);
  return typeof detail === 'string' ? detail : undefined;
}
