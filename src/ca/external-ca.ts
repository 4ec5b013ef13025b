import { ExternalCA_CAProtocol, type ExternalCA, type RootCA } from '../api/index.js';
import { Code, errorText, invalid, refusal, SwarmError, toSwarmError, type Logger } from '../base/index.js';
import type { TlsIdentitySource } from '../rpc/index.js';
import { isMadeFor, isSameCa, parseCertificates, peerIdentityOf } from './certificate.js';
import { certificateInAnswer, crossSignRequest, leafRequest } from './cfssl.js';
import { crossSigningRequest, type RootWithKey } from './cross-sign.js';
import type { WebCrypto } from './crypto.js';
import { parseCsr } from './csr.js';
import { normalizePem } from './pem.js';
import type { CertificateSigner, RootCa, SigningRequest } from './root-ca.js';

/** Timeout for each URL. Source: SwarmKit. */
const REQUEST_TIMEOUT_MS = 5_000;

/** Size limit of a response. Source: SwarmKit. */
const RESPONSE_BYTES_MAX = 256 * 1024;

/** An HTTPS server, and the certificates for the connection. */
export interface HttpsTarget {
  readonly url: string;
  /** Trusted roots in PEM. The system's roots do not count. */
  readonly rootsPem: string;
  /** The client certificate, in PEM. */
  readonly certificatePem: string;
  readonly privateKeyPem: string;
  /** Timeout for the whole exchange, including the connection. */
  readonly timeoutMs: number;
}

/**
 * HTTPS with client certificates. It does not reuse connections, keep cookies or follow redirects. Implemented by
 * `platform`.
 */
export interface HttpsClient {
  /** Throws Unavailable if the server is unreachable or untrusted, or its response is too large. */
  postJson(
    target: HttpsTarget,
    body: string,
    responseBytesMax: number,
    signal: AbortSignal,
  ): Promise<{ readonly status: number; readonly body: Uint8Array }>;
  /** Connects and completes the TLS handshake, but sends no request. Throws Unavailable on failure. */
  probe(target: HttpsTarget, signal: AbortSignal): Promise<void>;
}

export interface ExternalCaDeps {
  readonly https: HttpsClient;
  readonly crypto: WebCrypto;
  readonly log: Logger;
  /** This manager's client certificate. It is read again for every request. */
  readonly identity: Pick<TlsIdentitySource, 'current'>;
}

/** Signs certificates through services with CFSSL's protocol. Uses the first one that succeeds. */
export class ExternalCa implements CertificateSigner {
  readonly #urls: readonly string[];
  readonly #rootsPem: string;
  readonly #root: RootCa | undefined;
  readonly #deps: ExternalCaDeps;

  /**
   * @param options.rootsPem trusted roots for the services' own certificates.
   * @param options.root verifies issued certificates and provides the intermediates. Not needed for cross-signing
   * roots.
   */
  constructor(
    options: { readonly urls: readonly string[]; readonly rootsPem: string; readonly root?: RootCa },
    deps: ExternalCaDeps,
  ) {
    this.#urls = options.urls;
    this.#rootsPem = options.rootsPem;
    this.#root = options.root;
    this.#deps = deps;
  }

  async sign({ csr, subject, nowMs }: SigningRequest, signal: AbortSignal): Promise<string> {
    const request = await parseCsr(this.#deps.crypto, csr);
    const body = JSON.stringify(leafRequest(new TextDecoder().decode(csr), subject));
    return this.#firstAnswer(body, signal, async (answer) => {
      const pem = `${normalizePem(answer, 'the certificate from the external CA')}${this.#root?.intermediatesPem ?? ''}`;
      const [leaf] = parseCertificates(pem, 'the certificate from the external CA');
      const peer = peerIdentityOf(leaf);
      const isAsked =
        peer?.nodeId === subject.nodeId && peer.role === subject.role && peer.clusterId === subject.clusterId;
      if (!isAsked || !isMadeFor(leaf, request)) throw notAsked('is not for the node that it was asked for');
      await this.#root?.verify(pem, nowMs);
      return pem;
    });
  }

  /** Has the services' root cross-sign this root. Returns PEM. */
  async crossSign(material: RootWithKey, signal: AbortSignal): Promise<string> {
    const { csrPem, root } = await crossSigningRequest(this.#deps.crypto, material);
    return this.#firstAnswer(JSON.stringify(crossSignRequest(csrPem, root)), signal, async (answer) => {
      const pem = normalizePem(answer, 'the certificate from the external CA');
      const [certificate] = parseCertificates(pem, 'the certificate from the external CA');
      if (!certificate.isCa || !isSameCa(certificate, root)) throw notAsked('is not the cross-signed root');
      return pem;
    });
  }

  /** Tries each service in turn. If none succeeds, it throws the error of the last one. */
  async #firstAnswer(
    body: string,
    signal: AbortSignal,
    accept: (certificate: string) => Promise<string>,
  ): Promise<string> {
    let failure = refusal('no external CA URLs');
    for (const url of this.#urls) {
      try {
        const target = targetOf(url, this.#rootsPem, this.#deps);
        const { status, body: bytes } = await this.#deps.https.postJson(target, body, RESPONSE_BYTES_MAX, signal);
        const certificate = certificateInAnswer(status, bytes);
        return await accept(certificate).catch((error: unknown) => {
          // The service is at fault, not the request: another service or a retry may succeed.
          throw new SwarmError(Code.UNAVAILABLE, errorText(error), { cause: error });
        });
      } catch (error) {
        if (signal.aborted) throw error;
        failure = toSwarmError(error);
        this.#deps.log.debug({ url, error: failure.message }, 'an external CA did not sign');
      }
    }
    throw failure;
  }
}

/**
 * Whether an external CA for this root is reachable. One successful TLS handshake with a certificate from that root is
 * enough.
 */
export async function isReachable(
  urls: readonly string[],
  rootPem: string,
  deps: ExternalCaDeps,
  signal: AbortSignal,
): Promise<boolean> {
  for (const url of urls) {
    try {
      if (!URL.canParse(url) || new URL(url).protocol !== 'https:') {
        throw invalid('invalid HTTP scheme');
      }
      await deps.https.probe(targetOf(url, rootPem, deps), signal);
      return true;
    } catch (error) {
      if (signal.aborted) throw error;
      deps.log.warn({ url, error: errorText(error) }, 'an external CA is unreachable or invalid');
    }
  }
  return false;
}

/** URLs of the external CAs that sign with this root. CAs without a root sign with the current one. */
export function urlsFor(
  externals: readonly ExternalCA[],
  wantedRootPem: Uint8Array,
  present: Pick<RootCA, 'caCert'>,
): readonly string[] {
  const wanted = normalizePem(wantedRootPem, 'the root CA certificate');
  return externals
    .filter(({ protocol }) => protocol === ExternalCA_CAProtocol.CFSSL)
    .filter(({ caCert }) => pemOrNone(caCert.length > 0 ? caCert : present.caCert) === wanted)
    .map(({ url }) => url);
}

/** Unreadable text matches no root. */
function pemOrNone(pem: Uint8Array): string | undefined {
  try {
    return normalizePem(pem, 'the certificate of the external CA');
  } catch {
    return undefined;
  }
}

function targetOf(url: string, rootsPem: string, { identity }: ExternalCaDeps): HttpsTarget {
  const { certificatePem, privateKeyPem } = identity.current();
  return { url, rootsPem, certificatePem, privateKeyPem, timeoutMs: REQUEST_TIMEOUT_MS };
}

function notAsked(why: string): SwarmError {
  return new SwarmError(Code.UNAVAILABLE, `the certificate from the external CA ${why}`);
}
