import type { CAConfig, ExternalCA, RootCA } from '../api/index.js';
import {
  Code,
  errorText,
  invalid,
  isSwarmError,
  sameBytes,
  SwarmError,
  type Clock,
  type Logger,
} from '../base/index.js';
import { parseCertificates, type Certificate } from './certificate.js';
import { noEarlierThan } from './chain.js';
import { crossSign, type RootWithKey } from './cross-sign.js';
import { ExternalCa, isReachable, urlsFor, type ExternalCaDeps } from './external-ca.js';
import { parsePrivateKey, privateKeyBlock } from './keys.js';
import { isMadeFor } from './certificate.js';
import { normalizePem, parsePem, pemText } from './pem.js';
import { RootCa, type CertificateDeps } from './root-ca.js';
import { createRootCa } from './signing.js';

/** Minimum remaining validity of a new root: one year of 365 days. Source: SwarmKit. */
const ROOT_VALIDITY_MIN_MS = 365 * 24 * 3_600_000;

export interface DesiredRootDeps extends CertificateDeps {
  readonly clock: Clock;
  readonly log: Logger;
  /** For external CAs; undefined if they cannot be used. */
  readonly external?: Pick<ExternalCaDeps, 'https' | 'identity'>;
}

/** A root in the settings, after the first checks. If the key is empty, an external CA signs. */
interface Wanted {
  readonly certificate: Uint8Array;
  readonly key: Uint8Array;
}

const EMPTY = new Uint8Array();

/** Determines a cluster's root after a change of its settings. Usually, it stays the same. Stores nothing. */
export class DesiredRoot {
  readonly #deps: DesiredRootDeps;

  constructor(deps: DesiredRootDeps) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'ca' }) };
  }

  /**
   * The root CA for these settings: unchanged, with another key for the same certificate, with a cancelled rotation, or
   * with a new rotation.
   * @throws SwarmError InvalidArgument for invalid settings; Internal if the new root cannot be cross-signed.
   */
  async decide(config: CAConfig | undefined, rootCa: RootCA, signal: AbortSignal): Promise<RootCA> {
    const { signingCaCert = EMPTY, signingCaKey = EMPTY, externalCas = [], forceRotate = 0n } = config ?? {};
    if (signingCaCert.length === 0 && signingCaKey.length > 0) {
      throw invalid('if a signing CA key is provided, the signing CA cert must also be provided');
    }
    const wanted = await this.#readable(signingCaCert, signingCaKey);
    const isPresent = wanted !== undefined && samePem(wanted.certificate, rootCa.caCert);
    if (rootCa.caKey.length === 0) {
      if (isPresent && wanted.key.length > 0) return withoutRotation(rootCa, wanted.key, forceRotate);
      await this.#requireExternal(externalCas, rootCa.caCert, rootCa, 'current', signal);
    }
    if (wanted === undefined) return this.#unasked(externalCas, rootCa, forceRotate, signal);
    await this.#validate(wanted);
    if (wanted.key.length === 0) {
      await this.#requireExternal(externalCas, wanted.certificate, rootCa, 'desired', signal);
    }
    if (isPresent) return withoutRotation(rootCa, wanted.key, forceRotate);
    if (hasSameKey(wanted.certificate, rootCa.caCert)) {
      throw invalid('Cannot update to a cert with an identical key');
    }
    const { rootRotation } = rootCa;
    if (rootRotation !== undefined && samePem(wanted.certificate, rootRotation.caCert)) {
      return {
        ...rootCa,
        rootRotation: { ...rootRotation, caKey: wanted.key },
        lastForcedRotation: forceRotate,
      };
    }
    return this.#begin(wanted, externalCas, rootCa, forceRotate, signal);
  }

  /** The settings name no root: create one if a rotation is forced, else keep the current one. */
  async #unasked(
    externals: readonly ExternalCA[],
    rootCa: RootCA,
    forceRotate: bigint,
    signal: AbortSignal,
  ): Promise<RootCA> {
    if (rootCa.lastForcedRotation !== forceRotate) {
      // A machine without a battery for its clock starts in 1970, and the root must outlive that.
      const present = parseCertificates(rootCa.caCert, 'the root CA certificate');
      const nowMs = noEarlierThan(present, this.#deps.clock.nowMs());
      const { root, keyPem } = await createRootCa(this.#deps, nowMs);
      const wanted = { certificate: root.bundle, key: new TextEncoder().encode(keyPem) };
      return this.#begin(wanted, externals, rootCa, forceRotate, signal);
    }
    const { rootRotation } = rootCa;
    if (rootRotation !== undefined && rootRotation.caKey.length === 0) {
      await this.#requireExternal(externals, rootRotation.caCert, rootCa, 'next', signal);
    }
    return rootCa;
  }

  /** Starts a rotation. If one is in progress, the new one replaces it: the current root stays the old root. */
  async #begin(
    wanted: Wanted,
    externals: readonly ExternalCA[],
    rootCa: RootCA,
    forceRotate: bigint,
    signal: AbortSignal,
  ): Promise<RootCA> {
    const crossSigned = await this.#crossSigned(wanted, externals, rootCa, signal);
    return {
      ...rootCa,
      rootRotation: {
        $typeName: 'docker.swarmkit.v1.RootRotation',
        caCert: wanted.certificate,
        caKey: wanted.key,
        crossSignedCaCert: new TextEncoder().encode(crossSigned),
      },
      lastForcedRotation: forceRotate,
    };
  }

  async #crossSigned(
    wanted: Wanted,
    externals: readonly ExternalCA[],
    rootCa: RootCA,
    signal: AbortSignal,
  ): Promise<string> {
    const old = { certificate: rootCa.caCert, key: rootCa.caKey };
    try {
      const pem =
        old.key.length > 0
          ? await crossSign(this.#deps, old, wanted.certificate)
          : await this.#externallyCrossSigned(wanted, externals, rootCa, signal);
      // Make sure that nodes can verify the chain before the rotation starts.
      const intermediates = new TextEncoder().encode(pem);
      await RootCa.load(this.#deps, { bundle: rootCa.caCert, intermediates }, this.#deps.clock.nowMs());
      return pem;
    } catch (error) {
      if (signal.aborted || (isSwarmError(error) && error.details['refused'] === true)) throw error;
      this.#deps.log.error({ error: errorText(error) }, 'the new root CA cannot be cross-signed');
      throw new SwarmError(Code.INTERNAL, 'unable to generate a cross-signed certificate for root rotation', {
        cause: error,
      });
    }
  }

  #externallyCrossSigned(
    wanted: RootWithKey,
    externals: readonly ExternalCA[],
    rootCa: RootCA,
    signal: AbortSignal,
  ): Promise<string> {
    if (wanted.key.length === 0) {
      throw refused('rotating from one external CA to a different external CA is not supported');
    }
    const external = this.#external();
    const urls = urlsFor(externals, rootCa.caCert, rootCa);
    if (external === undefined || urls.length === 0) {
      throw refused(
        'must provide an external CA for the current external root CA to generate a cross-signed certificate',
      );
    }
    return new ExternalCa({ urls, rootsPem: textOf(rootCa.caCert) }, external).crossSign(wanted, signal);
  }

  /** The certificate and key in the settings, as normalised PEM; undefined if there are none. */
  async #readable(certificate: Uint8Array, key: Uint8Array): Promise<Wanted | undefined> {
    if (certificate.length === 0) return undefined;
    let parsed: Certificate;
    try {
      [parsed] = parseCertificates(certificate, 'it');
    } catch (error) {
      const text = `could not parse the desired CA certificate: ${errorText(error)}`;
      throw new SwarmError(Code.INVALID_ARGUMENT, text, { cause: error });
    }
    if (parsePem(certificate, 'the desired CA certificate').length > 1) {
      throw invalid('the desired CA certificate cannot contain multiple certificates');
    }
    const encoder = new TextEncoder();
    const normalized = encoder.encode(normalizePem(certificate, 'the desired CA certificate'));
    if (key.length === 0) return { certificate: normalized, key };
    if (!isMadeFor(parsed, await parsePrivateKey(this.#deps.crypto, key, 'the desired CA key'))) {
      throw invalid('the desired CA key does not match the desired CA certificate');
    }
    // Docker's managers accept a key only if nothing precedes it, not even a byte-order mark.
    const { type, der } = privateKeyBlock(key, 'the desired CA key');
    return { certificate: normalized, key: encoder.encode(pemText(type, der)) };
  }

  async #validate({ certificate }: Wanted): Promise<void> {
    const nowMs = this.#deps.clock.nowMs();
    const [parsed] = parseCertificates(certificate, 'the desired CA certificate');
    if (parsed.notAfterMs < nowMs + ROOT_VALIDITY_MIN_MS) throw invalid('CA certificate expires too soon');
    try {
      await RootCa.load(this.#deps, { bundle: certificate }, nowMs);
    } catch (error) {
      throw new SwarmError(Code.INVALID_ARGUMENT, errorText(error), { cause: error });
    }
  }

  async #requireExternal(
    externals: readonly ExternalCA[],
    rootPem: Uint8Array,
    rootCa: RootCA,
    which: 'current' | 'desired' | 'next',
    signal: AbortSignal,
  ): Promise<void> {
    const external = this.#external();
    const urls = urlsFor(externals, rootPem, rootCa);
    if (external !== undefined && (await isReachable(urls, textOf(rootPem), external, signal))) return;
    throw invalid(
      `there must be at least one valid, reachable external CA corresponding to the ${which} CA certificate`,
    );
  }

  #external(): ExternalCaDeps | undefined {
    const { external, crypto, log } = this.#deps;
    return external === undefined ? undefined : { ...external, crypto, log };
  }
}

/** Keeps the current root, with this key, and cancels a rotation. Certificates from the other key stay valid. */
function withoutRotation(rootCa: RootCA, key: Uint8Array, forceRotate: bigint): RootCA {
  const { rootRotation: _, ...kept } = rootCa;
  return { ...kept, caKey: key, lastForcedRotation: forceRotate };
}

/** Go and OpenSSL cannot verify chains in which two roots share a key. */
function hasSameKey(onePem: Uint8Array, otherPem: Uint8Array): boolean {
  const [one] = parseCertificates(onePem, 'the desired CA certificate');
  const [other] = parseCertificates(otherPem, 'the root CA certificate');
  return sameBytes(one.spki, other.spki);
}

function samePem(one: Uint8Array, other: Uint8Array): boolean {
  return (
    normalizePem(one, 'the desired CA certificate') === normalizePem(other, 'the root CA certificate') && one.length > 0
  );
}

function refused(message: string): SwarmError {
  return new SwarmError(Code.INVALID_ARGUMENT, message, { details: { refused: true } });
}

function textOf(pem: Uint8Array): string {
  return new TextDecoder().decode(pem);
}
