import { createHash } from 'node:crypto';

/** The answer to `GET /images/NAME/json`. */
export interface ImageInspect {
  readonly Id: string;
  readonly RepoTags?: readonly string[] | null;
  readonly RepoDigests?: readonly string[] | null;
  readonly Created?: string;
  readonly Author?: string;
  readonly Os?: string;
  readonly Architecture?: string;
  readonly Variant?: string;
  readonly Config?: Readonly<Record<string, unknown>> | null;
  readonly RootFS?: { readonly Layers?: readonly string[] | null };
}

/** Left by the container that built an image. New containers do not inherit them, and only older engines show them. */
const BUILD_FIELDS: ReadonlySet<string> = new Set([
  'AttachStderr',
  'AttachStdin',
  'AttachStdout',
  'Domainname',
  'Hostname',
  'Image',
  'MacAddress',
  'NetworkDisabled',
  'OpenStdin',
  'StdinOnce',
  'StopTimeout',
  'Tty',
]);

/** Engines differ in whether they show or omit these values. In JSON. */
const EMPTY: ReadonlySet<string> = new Set(['null', 'false', '""', '[]', '{}', '"0001-01-01T00:00:00Z"']);

/**
 * A digest of an image's layers and configuration that is the same on every engine. The id is not: the classic image
 * store takes it from the configuration, the containerd store from the manifest. Nodes of different releases compare it.
 */
export function imageFingerprint({ RootFS, Config, Created, Author, Os, Architecture, Variant }: ImageInspect): string {
  const fields = Object.entries({
    ...Config,
    Layers: RootFS?.Layers,
    Created,
    Author,
    Os,
    Architecture,
    Variant,
  }).filter(([name, value]) => !BUILD_FIELDS.has(name) && !EMPTY.has(JSON.stringify(value ?? null)));
  return createHash('sha256')
    .update(JSON.stringify(Object.fromEntries(fields), withSortedKeys))
    .digest('hex');
}

function withSortedKeys(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([left], [right]) => (left < right ? -1 : 1)));
}
