import { namedImage, registryOfServer } from '../../../api/index.js';
import { invalid } from '../../../base/index.js';

const HUB = 'docker.io';

/** Docker Hub, as engines and credential helpers name it. */
const HUB_SERVER = 'https://index.docker.io/v1/';

/** The longest host name and the longest path. */
const PREFIX_LENGTH_MAX = 512;

/**
 * The standard spelling of a registry with an optional path: `https://Example.org:443/shop/` is `example.org/shop`.
 * @throws SwarmError InvalidArgument. It does not quote the text, which may be a misplaced password.
 */
export function registryPrefix(text: string): string {
  const [host = '', ...rest] = text
    .trim()
    .toLowerCase()
    .replace(/^https?:\/\//, '')
    .split('/');
  const path = rest.filter((segment) => segment !== '');
  const isApiRoot = /^v[12]$/.test(path.join('/')) && (text.includes('://') || rest.length > 1);
  const prefix = [registryOfServer(host), ...(isApiRoot ? [] : path)].join('/');
  if (prefix.length <= PREFIX_LENGTH_MAX && prefixesOf(`${prefix}/a/b`).includes(prefix)) return prefix;
  throw invalid(
    'prefix: must be a registry, optionally with a path, and without user, tag or wildcard, ' +
      'such as registry.example.org:5000/shop; for Docker Hub write docker.io or docker.io/ACCOUNT',
  );
}

/** The prefixes that cover an image, the longest first. None for an id, or for what is no name of an image. */
export function prefixesOf(image: string): readonly string[] {
  const reference = namedImage(image);
  if (reference === undefined) return [];
  const segments = [registryOfServer(reference.domain), ...reference.path.split('/')];
  return segments.map((_, at) => segments.slice(0, segments.length - at).join('/'));
}

/** The name by which engines and credential helpers know the registry of a prefix or a domain. */
export function registryServer(prefix: string): string {
  const [host = ''] = prefix.split('/');
  return host === HUB ? HUB_SERVER : host;
}
