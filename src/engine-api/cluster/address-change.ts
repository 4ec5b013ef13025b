import { create, LostAddressSchema, type LostAddress } from '../../api/index.js';
import { ignoreMissing, joinHostPort, parseIp, splitHostPort, type Disk } from '../../base/index.js';
import { JsonObject, parseJson, printJson } from '../http/index.js';
import { hostOf, interfaceWith, isGlobalUnicast, isUnspecifiedAddress, type HostInterface } from './addresses.js';
import type { SavedStart } from './state-file.js';

const FILE_MODE = 0o600;

/** What `swarmd set-address` asks for. An empty field changes nothing. */
export interface AddressChange {
  readonly advertiseHost: string;
  readonly dataPathHost: string;
  /** `host:port` of a manager. */
  readonly managerAddr: string;
}

/** Carries a change to the daemon, which may be stopped or locked. The daemon removes the file when it is done. */
export class AddressChangeFile {
  readonly #path: string;
  readonly #disk: Disk;

  constructor(directory: string, deps: { readonly disk: Disk }) {
    this.#path = `${directory}/new-addresses.json`;
    this.#disk = deps.disk;
  }

  exists(): Promise<boolean> {
    return this.#disk.exists(this.#path);
  }

  async load(): Promise<AddressChange | undefined> {
    const bytes = await this.#disk.readFile(this.#path).catch(ignoreMissing);
    if (bytes === undefined) return undefined;
    const json = new JsonObject(parseJson(new TextDecoder().decode(bytes)) as Record<string, never>, '');
    return {
      advertiseHost: json.string('AdvertiseHost'),
      dataPathHost: json.string('DataPathHost'),
      managerAddr: json.string('ManagerAddr'),
    };
  }

  /** Adds to a change that still waits. */
  async add(change: AddressChange): Promise<void> {
    const waiting = (await this.load()) ?? change;
    const text = printJson({
      AdvertiseHost: change.advertiseHost || waiting.advertiseHost,
      DataPathHost: change.dataPathHost || waiting.dataPathHost,
      ManagerAddr: change.managerAddr || waiting.managerAddr,
    });
    await this.#disk.writeFileAtomic(this.#path, new TextEncoder().encode(text), FILE_MODE);
  }

  /** Removes the file, unless another change was added meanwhile. */
  async complete(applied: AddressChange): Promise<void> {
    if (JSON.stringify(await this.load()) === JSON.stringify(applied)) await this.#disk.remove(this.#path);
  }
}

/** Ports stay. The listen and data path addresses follow the advertised one if they were the same. */
export function withChange(start: SavedStart, change: AddressChange, interfaces: readonly HostInterface[]): SavedStart {
  const moved = change.advertiseHost === '' ? start : withHost(start, change.advertiseHost, interfaces);
  return {
    ...moved,
    dataPathAddr: change.dataPathHost || moved.dataPathAddr,
    remoteAddr: start.remoteAddr && (change.managerAddr || start.remoteAddr),
  };
}

function withHost(start: SavedStart, host: string, interfaces: readonly HostInterface[]): SavedStart {
  const old = splitHostPort(start.advertiseAddr || start.listenAddr);
  const listen = splitHostPort(start.listenAddr);
  const advertiseInterface = interfaceWith(host, interfaces);
  const isLocal = advertiseInterface !== undefined;
  const listensThere = listen.host === old.host && !isUnspecifiedAddress(listen.host);
  return {
    ...start,
    advertiseAddr: joinHostPort(host, old.port),
    advertiseInterface,
    localAddr: isLocal ? host : start.localAddr,
    listenAddr: isLocal && listensThere ? joinHostPort(host, listen.port) : start.listenAddr,
    dataPathAddr: start.dataPathAddr === old.host ? host : start.dataPathAddr,
  };
}

/** Notes which interface has the advertised address. Returns the same object if that is nothing new. */
export function withInterface(start: SavedStart, interfaces: readonly HostInterface[]): SavedStart {
  const advertiseInterface = interfaceWith(hostOf(start.advertiseAddr), interfaces) ?? start.advertiseInterface;
  return advertiseInterface === start.advertiseInterface ? start : { ...start, advertiseInterface };
}

/** Undefined if the machine still has the advertised address, or never had it. */
export function lostAddress(start: SavedStart, interfaces: readonly HostInterface[]): LostAddress | undefined {
  const host = hostOf(start.advertiseAddr);
  if (start.advertiseInterface === undefined || interfaceWith(host, interfaces) !== undefined) return undefined;
  const [only = '', ...more] = (
    interfaces.find(({ name }) => name === start.advertiseInterface)?.addresses ?? []
  ).filter((one) => isGlobalUnicast(parseIp(one)) && parseIp(one)?.version === parseIp(host)?.version);
  return create(LostAddressSchema, { newHost: more.length === 0 ? only : '' });
}
