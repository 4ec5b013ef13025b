import { invalid } from '../../base/index.js';
import { addressesInUrl } from './address-list.js';
import { readAddress } from './address.js';

/** Key-value stores that can hold the addresses of engines. */
export type StoreKind = 'consul' | 'etcd' | 'zk';

/** Where the addresses of engines come from, as the user specified it. */
export type DiscoveryUrl =
  | { readonly kind: 'nodes'; readonly addresses: readonly string[] }
  | { readonly kind: 'file'; readonly path: string }
  | { readonly kind: 'token'; readonly hub: Hub; readonly token: string }
  | {
      readonly kind: 'store';
      readonly store: StoreKind;
      /** `host:port`; at least one. */
      readonly servers: readonly string[];
      /** Prefix of all keys, without slashes at its ends; may be empty. */
      readonly prefix: string;
    };

/** A token server. */
export interface Hub {
  readonly host: string;
  /** Path below which the server's API is, such as `/v1`; may be empty. */
  readonly path: string;
}

/** What to use instead of Docker's public hub. */
export const HUB_ADVICE =
  "Docker's public discovery hub has been switched off: run a token server of your own with 'swarm hub' and use " +
  'token://HOST:PORT/v1/TOKEN, or list the engines with nodes:// or file://';

const PUBLIC_HUB = 'discovery.hub.docker.com';

/** A path, or a name with the extension of a text file. No address looks like this, as it has a colon. */
const FILE_NAME = /^[^:]*(\/[^:]*|\.(txt|list|conf|cfg|csv))$/;

/** Default ports of the stores. */
const STORE_PORTS: Readonly<Record<StoreKind, number>> = { consul: 8500, etcd: 2379, zk: 2181 };

/** @throws SwarmError InvalidArgument naming what is wrong. */
export function parseDiscoveryUrl(text: string): DiscoveryUrl {
  if (FILE_NAME.test(text.trim()))
    throw invalid(`${text} is not HOST:PORT: for a file of engines, write file://${text}`);
  const [, scheme = 'nodes', rest = ''] = /^(?:([^:/,]*):\/\/)?(.*)$/s.exec(text.trim()) ?? [];
  switch (scheme) {
    case 'nodes':
      return { kind: 'nodes', addresses: addressesInUrl(rest) };
    case 'tcp':
      return { kind: 'nodes', addresses: addressesInUrl(text.trim()) };
    case 'file':
      if (rest === '') throw invalid('file:// names no file: write file:///path/to/file');
      return { kind: 'file', path: rest };
    case 'token':
      return tokenUrl(rest);
    case 'consul':
    case 'etcd':
    case 'zk':
      return storeUrl(scheme, rest);
    default:
      throw invalid(
        `discovery service not supported: ${scheme}:// is not one of nodes, file, token, consul, etcd and zk`,
      );
  }
}

/** Parses a hub given as `host:port/path`, optionally with `https://` in front. @throws SwarmError InvalidArgument. */
export function parseHub(text: string): Hub {
  const [, host = '', path = ''] = /^(?:https?:\/\/)?([^/]*)(.*?)\/*$/s.exec(text.trim()) ?? [];
  if (host.replace(/:\d+$/, '') === PUBLIC_HUB) throw invalid(HUB_ADVICE);
  if (!URL.canParse(`https://${host}`) || /[\s@?#]/.test(host + path))
    throw invalid(`${JSON.stringify(text)} is not a token server: write HOST:PORT/v1`);
  return { host, path };
}

function tokenUrl(rest: string): DiscoveryUrl {
  const slash = rest.lastIndexOf('/');
  const token = rest.slice(slash + 1);
  if (token === '') throw invalid('token is empty');
  if (slash < 0) throw invalid(`token://${token} means the public hub. ${HUB_ADVICE}`);
  return { kind: 'token', hub: parseHub(rest.slice(0, slash)), token };
}

function storeUrl(store: StoreKind, rest: string): DiscoveryUrl {
  const slash = rest.indexOf('/');
  const names = (slash < 0 ? rest : rest.slice(0, slash)).split(',').map((name) => name.trim());
  const given = names.filter((name) => name !== '');
  if (given.length === 0) throw invalid(`${store}:// names no server: write ${store}://HOST:PORT/PREFIX`);
  if (store === 'consul' && given.length > 1)
    throw invalid('consul does not support multiple endpoints: name one agent, which knows the others');
  const servers = given.map((name) => serverAddress(store, name));
  const prefix = slash < 0 ? '' : rest.slice(slash + 1);
  return { kind: 'store', store, servers, prefix: joinKeys(prefix) };
}

function serverAddress(store: StoreKind, name: string): string {
  const plain = name.includes(':') && !name.endsWith(']') ? name : `${name}:${STORE_PORTS[store]}`;
  const read = readAddress(plain);
  if ('problem' in read) throw invalid(`${store}://: ${read.problem}`);
  return read.address;
}

/** Joins the parts of a key, without slashes at its ends or doubled ones. */
export function joinKeys(...parts: readonly string[]): string {
  return parts
    .join('/')
    .split('/')
    .filter((part) => part !== '')
    .join('/');
}
