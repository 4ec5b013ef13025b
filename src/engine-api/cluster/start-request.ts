import { NodeSpec_Availability } from '../../api/index.js';
import { Code, errorText, isSwarmError, joinHostPort, type Logger } from '../../base/index.js';
import { joinTokenIn, parseJoinToken, parseUnlockKey } from '../../ca/index.js';
import { ApiError } from '../http/index.js';
import {
  checkAddressPools,
  completeAddress,
  hostOf,
  interfaceWith,
  isUnspecifiedAddress,
  resolveAdvertiseAddress,
  resolveDataPathAddress,
  resolveDataPathPort,
  resolveListenAddress,
  resolveLocalAddress,
  type HostInterface,
} from './addresses.js';
import type { SavedStart } from './state-file.js';
import { TEXTS } from './texts.js';

interface NamedRequest {
  /** Our addition: `name:port`, which other nodes dial in place of the advertised address. */
  readonly advertiseName?: string | undefined;
}

export interface InitRequest extends NamedRequest {
  /** Name in the spec. Must be empty or "default". */
  readonly name: string;
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  readonly dataPathPort: number;
  readonly forceNewCluster: boolean;
  readonly autoLockManagers: boolean;
  /** Our addition. Undefined: the swarm encrypts if the node has a public address. */
  readonly encrypt?: boolean | undefined;
  /** As the request spells it. Empty means active. */
  readonly availability: string;
  /** Undefined if the request had none: the cluster then stores the default pool. */
  readonly defaultAddressPool: readonly string[] | undefined;
  readonly subnetSize: number;
}

export interface JoinRequest extends NamedRequest {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  readonly remoteAddrs: readonly string[];
  readonly joinToken: string;
  /** As the request spells it. Empty means active. */
  readonly availability: string;
}

/** The host on which a node is to start. */
export interface StartHost {
  readonly interfaces: () => readonly HostInterface[];
  /** The local address that the host uses to reach `host:port`. */
  readonly sourceAddress: (remote: string) => Promise<string>;
  /** Address or interface to advertise if an init names none. */
  readonly defaultAdvertiseAddr: string;
  readonly log: Logger;
}

/** The start options for the node of a new swarm. Checks the request in the same order as Docker. */
export function resolveInit(request: InitRequest, host: StartHost): SavedStart {
  const listenAddr = completeAddress(request.listenAddr, 'ListenAddr');
  if (request.name !== '' && request.name !== 'default') throw new ApiError('invalid-parameter', TEXTS.wrongName);
  const interfaces = host.interfaces();
  const listen = resolveListenAddress(listenAddr, interfaces);
  const advertise = resolveAdvertiseAddress(request.advertiseAddr, host.defaultAdvertiseAddr, listen.port, interfaces);
  const dataPathAddr = resolveDataPathAddress(request.dataPathAddr, interfaces);
  const localAddr = resolveLocalAddress(listen.host, advertise.host, interfaces);
  checkAddressPools(request.defaultAddressPool, request.subnetSize);
  return {
    localAddr,
    remoteAddr: '',
    listenAddr: joinHostPort(listen.host, listen.port),
    advertiseAddr: request.advertiseName ?? joinHostPort(advertise.host, advertise.port),
    advertiseInterface: request.advertiseName === undefined ? interfaceWith(advertise.host, interfaces) : undefined,
    dataPathAddr,
    defaultAddressPool: (request.defaultAddressPool ?? []).map((pool) => pool.trim()),
    subnetSize: request.subnetSize,
    dataPathPort: resolveDataPathPort(request.dataPathPort),
    joinInProgress: false,
  };
}

/** The start options for a node that joins a swarm. */
export async function resolveJoin(request: JoinRequest, host: StartHost): Promise<SavedStart> {
  const listenAddr = completeAddress(request.listenAddr, 'ListenAddr');
  const [remoteAddr] = request.remoteAddrs.map((remote) => completeAddress(remote, 'remoteAddr'));
  if (remoteAddr === undefined) throw new ApiError('invalid-parameter', TEXTS.remoteNeeded);
  const interfaces = host.interfaces();
  const listen = resolveListenAddress(listenAddr, interfaces);
  const advertiseAddr = request.advertiseName ?? advertiseForJoin(request.advertiseAddr, listen.port, host);
  return {
    localAddr: await localAddressForJoin(listen.host, remoteAddr, host),
    remoteAddr,
    listenAddr: joinHostPort(listen.host, listen.port),
    advertiseAddr,
    advertiseInterface: interfaceWith(hostOf(advertiseAddr), interfaces),
    dataPathAddr: resolveDataPathAddress(request.dataPathAddr, interfaces),
    defaultAddressPool: [],
    subnetSize: 0,
    dataPathPort: 0,
    joinInProgress: true,
  };
}

/** The listen address, or the local address that reaches the remote if the listen address is unspecified. */
export async function localAddressForJoin(
  listenHost: string,
  remoteAddr: string,
  host: Pick<StartHost, 'sourceAddress'>,
): Promise<string> {
  if (!isUnspecifiedAddress(listenHost)) return listenHost;
  try {
    return await host.sourceAddress(remoteAddr);
  } catch (error) {
    throw new ApiError('system', `could not find local IP address: ${errorText(error)}`, error);
  }
}

/** Returns an empty address if the given one does not resolve: the manager then uses the node's source address. */
function advertiseForJoin(given: string, listenPort: number, host: StartHost): string {
  if (given === '') return '';
  try {
    const resolved = resolveAdvertiseAddress(given, '', listenPort, host.interfaces());
    return joinHostPort(resolved.host, resolved.port);
  } catch (error) {
    host.log.warn({ err: error, 'advertise.addr': given }, 'advertise address is ignored');
    return '';
  }
}

/** The availability in an init or join request. An unknown word is an error 500 there, as in Docker. */
export function availabilityOf(given: string): NodeSpec_Availability {
  if (given === '') return NodeSpec_Availability.ACTIVE;
  const availability = NodeSpec_Availability[given.toUpperCase() as keyof typeof NodeSpec_Availability];
  if (typeof availability === 'number') return availability;
  throw new ApiError('system', `invalid Availability: ${JSON.stringify(given)}`);
}

export function unlockKeyOf(text: string): Uint8Array {
  try {
    return parseUnlockKey(text);
  } catch (error) {
    throw new ApiError('invalid-parameter', TEXTS.invalidKeyString, error);
  }
}

/** Refuses malformed tokens before any manager is asked. The manager itself refuses an empty one. */
export function refuseJoinToken(text: string): void {
  if (text === '') return;
  try {
    parseJoinToken(joinTokenIn(text));
  } catch (error) {
    throw new ApiError('system', errorText(error), error);
  }
}

/** Codes of errors from this node itself. Clients get their text without the gRPC prefix. */
const LOCAL_CODES: ReadonlySet<Code> = new Set([Code.FAILED_PRECONDITION, Code.DATA_LOSS, Code.PERMISSION_DENIED]);

/** The error that the client gets when a first start fails. */
export function startFailure(error: unknown): unknown {
  return isSwarmError(error) && LOCAL_CODES.has(error.code) ? new ApiError('system', error.message, error) : error;
}
