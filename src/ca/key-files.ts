import { Code, isSwarmError, makeDurableDirectory, OneAtATime, type Disk, type Random } from '../base/index.js';
import { isMadeFor, parseCertificates, type Certificate } from './certificate.js';
import type { WebCrypto } from './crypto.js';
import { decryptKey, encryptKey, invalidUnlockKey } from './encrypted-key.js';
import { keyPem, parsePrivateKey, type PrivateKey } from './keys.js';
import { encodePem, parseOnePem, type PemBlock } from './pem.js';
import { REJOIN_ADVICE, tlsProblem, tlsProblemOf } from './tls-problem.js';

/** The key-encrypting key (KEK) of a manager. `key` is undefined while the cluster is not locked. */
export interface Kek {
  readonly key: Uint8Array | undefined;
  /** Version of the cluster object with this key. Only a newer version may replace it. */
  readonly version: bigint;
}

/** Headers of the key file, which hold data such as the keys of the Raft log. */
export type KeyHeaders = ReadonlyMap<string, string>;

/** Re-encrypts the headers for a new KEK. The owner of the headers provides this function. */
export type RewrapHeaders = (headers: KeyHeaders, from: Kek, to: Kek) => KeyHeaders;

/** A key and its certificate. */
export interface KeyPair {
  /** Leaf first, then intermediates. */
  readonly certificatePem: string;
  readonly chain: readonly [Certificate, ...Certificate[]];
  readonly key: PrivateKey;
}

const ROOT_CERTIFICATE = 'swarm-root-ca.crt';
const NODE_CERTIFICATE = 'swarm-node.crt';
const NODE_KEY = 'swarm-node.key';

/**
 * Temporary name. The certificate is written before the key and renamed after it, so that the disk always has a
 * matching pair.
 */
const NEXT_CERTIFICATE = '.swarm-node.crt';

const DIRECTORY_MODE = 0o700;
const CERTIFICATE_MODE = 0o644;
const KEY_MODE = 0o600;

const KEK_VERSION = 'kek-version';

/** PEM type of an encrypted key. */
const ENCRYPTED = 'ENCRYPTED PRIVATE KEY';

/** Headers of the old PEM encryption, which Docker used before PKCS#8. They are not our data. */
const ENCRYPTION_HEADERS: ReadonlySet<string> = new Set(['proc-type', 'dek-info']);

/**
 * The `certificates` directory of a node. No other code may write there. Writes run one at a time, and a crash never
 * leaves a key without its certificate, an old KEK or lost headers.
 */
export class KeyFiles {
  readonly #directory: string;
  readonly #isForeign: boolean;
  readonly #deps: { readonly disk: Disk; readonly crypto: WebCrypto; readonly random: Random };
  #kek: Kek;
  /** The root bundle that was last read or written; undefined if a write has failed. */
  #root: Uint8Array | undefined;
  #rewrap: RewrapHeaders = (headers) => headers;
  readonly #turns = new OneAtATime();

  /**
   * @param options.unlockKey the KEK for reading an encrypted key, as given by the user.
   * @param options.isForeign whether the files belong to another program: reading then changes nothing.
   */
  constructor(
    options: { readonly directory: string; readonly unlockKey?: Uint8Array; readonly isForeign?: boolean },
    deps: { readonly disk: Disk; readonly crypto: WebCrypto; readonly random: Random },
  ) {
    this.#directory = options.directory;
    this.#isForeign = options.isForeign ?? false;
    this.#deps = deps;
    this.#kek = { key: options.unlockKey, version: 0n };
  }

  get kek(): Kek {
    return this.#kek;
  }

  /** Path of the certificate, for messages. */
  get target(): string {
    return this.#path(NODE_CERTIFICATE);
  }

  /** Sets the function that re-encrypts the headers when the KEK changes. */
  setRewrap(rewrap: RewrapHeaders): void {
    this.#rewrap = rewrap;
  }

  /** The trusted root bundle, with its exact bytes; undefined if there is none. */
  async readRoot(): Promise<Uint8Array | undefined> {
    this.#root = await this.#readOptional(ROOT_CERTIFICATE);
    return this.#root;
  }

  /** Whether the file has this root bundle, as far as is known. */
  hasRoot(bundle: Uint8Array): boolean {
    return this.#root !== undefined && Buffer.compare(this.#root, bundle) === 0;
  }

  writeRoot(bundle: Uint8Array): Promise<void> {
    return this.#turns.run(async () => {
      await this.#makeDirectory();
      this.#root = undefined;
      await this.#deps.disk.writeFileAtomic(this.#path(ROOT_CERTIFICATE), bundle, CERTIFICATE_MODE);
      this.#root = bundle;
    });
  }

  /**
   * Reads key and certificate. Throws problems 'missing', 'locked', 'damaged' and 'mismatch'. Does not check the
   * validity period or the root.
   */
  read(): Promise<KeyPair> {
    return this.#turns.run(async () => {
      const block = await this.#readKeyBlock();
      const version = block.headers.get(KEK_VERSION);
      if (version !== undefined && /^\d{1,20}$/.test(version)) this.#kek = { ...this.#kek, version: BigInt(version) };
      // The key is not encrypted, so the given unlock key is not in use.
      if (block.type !== ENCRYPTED) this.#kek = { ...this.#kek, key: undefined };
      const plain = await this.#decrypt(block);
      const key = await this.#asDamage(NODE_KEY, () =>
        parsePrivateKey(this.#deps.crypto, encodePem(plain), 'the node key'),
      );
      return this.#matchingCertificate(key);
    });
  }

  /**
   * Replaces key and certificate together.
   * @param kek replaces the KEK too, unless a newer one has been set in the meantime. Version 0 always replaces it;
   * undefined keeps the current one.
   */
  write(certificatePem: string, key: PrivateKey, kek?: Kek): Promise<void> {
    return this.#turns.run(async () => {
      const { disk } = this.#deps;
      const isOutdated = kek !== undefined && kek.version !== 0n && kek.version < this.#kek.version;
      const next = kek === undefined || isOutdated ? this.#kek : kek;
      const headers = await this.#headersFor(next);
      await this.#makeDirectory();
      const certificate = new TextEncoder().encode(certificatePem);
      await disk.writeFileAtomic(this.#path(NEXT_CERTIFICATE), certificate, CERTIFICATE_MODE);
      await this.#writeKey(key.pkcs8, next, headers);
      await this.#adoptNextCertificate();
    });
  }

  /** Headers of the key file, without those for the encryption and the KEK version. */
  headers(): Promise<KeyHeaders> {
    return this.#turns.run(async () => ownHeaders(await this.#readKeyBlock()));
  }

  /** Changes the headers. The key stays unchanged, encrypted or not. */
  updateHeaders(change: (headers: KeyHeaders) => KeyHeaders): Promise<void> {
    return this.#turns.run(async () => {
      const block = await this.#readKeyBlock();
      const kept = [...block.headers].filter(([name]) => !isFact(name));
      const facts = [...change(ownHeaders(block))].filter(([name]) => isFact(name));
      await this.#writeBlock({ ...block, headers: new Map([...facts, ...kept]) });
    });
  }

  /**
   * Re-encrypts key and headers with another KEK. Returns false, and does nothing, if `next` is older or the same. A
   * different key with the current version is accepted: after a forced new cluster, version numbers repeat.
   */
  rotateKek(next: Kek): Promise<boolean> {
    return this.#turns.run(async () => {
      if (next.version < this.#kek.version || sameKey(this.#kek.key, next.key)) return false;
      const block = await this.#readKeyBlock();
      const plain = await this.#decrypt(block);
      await this.#writeKey(plain.der, next, this.#rewrap(ownHeaders(block), this.#kek, next), plain.type);
      return true;
    });
  }

  /** Removes key, certificate and root, when the node leaves a cluster or before it joins again. */
  clear(): Promise<void> {
    return this.#turns.run(async () => {
      for (const name of [NODE_KEY, NODE_CERTIFICATE, NEXT_CERTIFICATE, ROOT_CERTIFICATE]) {
        await this.#deps.disk.remove(this.#path(name));
      }
      this.#kek = { key: undefined, version: 0n };
      this.#root = undefined;
    });
  }

  async #matchingCertificate(key: PrivateKey): Promise<KeyPair> {
    const present = await this.#readOptional(NODE_CERTIFICATE);
    const pair = present === undefined ? undefined : await this.#pairOf(present, key, NODE_CERTIFICATE);
    if (pair !== undefined && isMadeFor(pair.chain[0], key)) return pair;
    // After a crash between writing the key and renaming the certificate, the certificate still has its temporary name.
    const next = await this.#readOptional(NEXT_CERTIFICATE);
    const nextPair = next === undefined ? undefined : await this.#pairOf(next, key, NEXT_CERTIFICATE);
    if (nextPair !== undefined && isMadeFor(nextPair.chain[0], key)) {
      if (!this.#isForeign) await this.#adoptNextCertificate();
      return nextPair;
    }
    if (present === undefined) {
      // The next certificate may be from another cluster, whose versions start again.
      this.#kek = { ...this.#kek, version: 0n };
      throw tlsProblem('missing', `there is no node certificate in ${this.target}`);
    }
    throw tlsProblem(
      'mismatch',
      `${this.target} and ${NODE_KEY} do not belong together: restore both from the same moment; ${REJOIN_ADVICE}`,
    );
  }

  async #pairOf(bytes: Uint8Array, key: PrivateKey, name: string): Promise<KeyPair> {
    const chain = await this.#asDamage(name, () => Promise.resolve(parseCertificates(bytes, 'the node certificate')));
    return { certificatePem: new TextDecoder().decode(bytes), chain, key };
  }

  async #readKeyBlock(): Promise<PemBlock> {
    const bytes = await this.#readOptional(NODE_KEY);
    if (bytes === undefined) throw tlsProblem('missing', `there is no node key in ${this.#path(NODE_KEY)}`);
    return this.#asDamage(NODE_KEY, () => Promise.resolve(parseOnePem(bytes, 'the node key')));
  }

  async #decrypt(block: PemBlock): Promise<PemBlock> {
    if (block.headers.has('DEK-Info')) {
      throw tlsProblem('damaged', `${this.#path(NODE_KEY)} is encrypted in the old PEM form, which is not supported`);
    }
    if (block.type !== ENCRYPTED) return block;
    if (this.#kek.key === undefined) throw invalidUnlockKey();
    return { ...block, type: 'PRIVATE KEY', der: await decryptKey(this.#deps.crypto, block.der, this.#kek.key) };
  }

  /** The headers of the current file, re-encrypted for the next KEK. Empty if there is no file. */
  async #headersFor(next: Kek): Promise<KeyHeaders> {
    try {
      const headers = ownHeaders(await this.#readKeyBlock());
      return sameKey(this.#kek.key, next.key) ? headers : this.#rewrap(headers, this.#kek, next);
    } catch (error) {
      if (tlsProblemOf(error) === 'missing') return new Map();
      throw error;
    }
  }

  async #writeKey(der: Uint8Array, kek: Kek, headers: KeyHeaders, type = 'PRIVATE KEY'): Promise<void> {
    const all = new Map([...headers, [KEK_VERSION, String(kek.version)] as const]);
    const block: PemBlock =
      kek.key === undefined
        ? { type, der, headers: all }
        : { type: ENCRYPTED, der: await this.#encrypt(der, kek.key, type), headers: all };
    await this.#writeBlock(block);
    this.#kek = kek;
  }

  async #encrypt(der: Uint8Array, kek: Uint8Array, type: string): Promise<Uint8Array> {
    if (type === 'PRIVATE KEY') return encryptKey(this.#deps, der, kek);
    const key = await parsePrivateKey(this.#deps.crypto, encodePem({ type, der, headers: new Map() }), 'the node key');
    return encryptKey(this.#deps, parseOnePem(keyPem(key), 'the node key').der, kek);
  }

  #writeBlock(block: PemBlock): Promise<void> {
    return this.#deps.disk.writeFileAtomic(this.#path(NODE_KEY), new TextEncoder().encode(encodePem(block)), KEY_MODE);
  }

  async #adoptNextCertificate(): Promise<void> {
    await this.#deps.disk.rename(this.#path(NEXT_CERTIFICATE), this.#path(NODE_CERTIFICATE));
    await this.#deps.disk.syncDirectory(this.#directory);
  }

  async #readOptional(name: string): Promise<Uint8Array | undefined> {
    try {
      return await this.#deps.disk.readFile(this.#path(name));
    } catch (error) {
      if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
      throw error;
    }
  }

  async #asDamage<T>(name: string, read: () => Promise<T>): Promise<T> {
    try {
      return await read();
    } catch (error) {
      if (!isSwarmError(error, Code.INVALID_ARGUMENT)) throw error;
      throw tlsProblem(
        'damaged',
        `${this.#path(name)} is damaged (${error.message}): restore it from a backup; ${REJOIN_ADVICE}`,
        error,
      );
    }
  }

  #makeDirectory(): Promise<void> {
    return makeDurableDirectory(this.#deps.disk, this.#directory, DIRECTORY_MODE);
  }

  #path(name: string): string {
    return `${this.#directory}/${name}`;
  }
}

function ownHeaders(block: PemBlock): KeyHeaders {
  return new Map([...block.headers].filter(([name]) => isFact(name)));
}

function isFact(name: string): boolean {
  return name !== KEK_VERSION && !ENCRYPTION_HEADERS.has(name.toLowerCase());
}

function sameKey(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a === undefined || b === undefined ? a === b : Buffer.compare(a, b) === 0;
}
