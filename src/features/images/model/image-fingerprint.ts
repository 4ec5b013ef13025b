import { createHash } from 'node:crypto';

import { Code, SwarmError } from '../../../base/index.js';

/** The response to `GET /images/NAME/json`. */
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
  /** Only from the containerd store, and if the call is {@link imageInspection}. */
  readonly Manifests?: readonly Manifest[] | null;
}

interface Manifest {
  readonly ID: string;
  readonly Available?: boolean;
  /** Attestations have none. */
  readonly ImageData?: { readonly Platform?: { readonly architecture?: string } } | null;
}

/** The call that inspects an image with all its platforms. Engines before 28 show only one. */
export function imageInspection(name: string) {
  const path = `/images/${encodeURIComponent(name)}/json`;
  return { method: 'GET', path, query: { manifests: true }, version: '1.48' } as const;
}

/** The calls that inspect each platform of an image that has several. */
export function platformInspections(image: ImageInspect) {
  const platforms = platformsOf(image).map(({ ImageData }) => JSON.stringify(ImageData?.Platform));
  const call = { ...imageInspection(image.Id), version: '1.49' } as const;
  return platforms.length > 1 ? platforms.map((platform) => ({ ...call, query: { platform } })) : [];
}

/** The architectures that the engine has of an image. The first is the only one that a classic store reads. */
export function imageArchitectures(image: ImageInspect): readonly string[] {
  const all = platformsOf(image).map(({ ImageData }) => ImageData?.Platform?.architecture ?? '');
  return [...new Set([image.Architecture ?? '', ...all])];
}

/**
 * Whether the engine has all layers of the image, for at least one platform. The containerd store lists and exports
 * incomplete images without an error. Other stores, and engines before 28, show no manifests.
 */
export function isWholeImage(image: ImageInspect): boolean {
  return (image.Manifests ?? []).length === 0 || platformsOf(image).length > 0;
}

/** The refusal to send such an image. */
export function brokenImage(name: string): SwarmError {
  const remedy = 'remove it and the images that share its layers with docker image rm, then pull or build it again';
  return new SwarmError(Code.FAILED_PRECONDITION, `the sending engine lacks layers of image ${name}: ${remedy}`);
}

function platformsOf({ Manifests }: ImageInspect): readonly Manifest[] {
  return (Manifests ?? []).filter(
    ({ Available, ImageData }) => Available === true && ImageData?.Platform !== undefined,
  );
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
export function imageFingerprint(image: ImageInspect): string {
  const { RootFS, Config, Created, Author, Os, Architecture, Variant } = image;
  const platforms = platformsOf(image).map(({ ID }) => ID);
  const fields = Object.entries({
    ...Config,
    Layers: RootFS?.Layers,
    Created,
    Author,
    Os,
    Architecture,
    Variant,
    Platforms: platforms.length > 1 ? platforms.sort() : undefined,
  }).filter(([name, value]) => !BUILD_FIELDS.has(name) && !EMPTY.has(JSON.stringify(value ?? null)));
  return createHash('sha256')
    .update(JSON.stringify(Object.fromEntries(fields), withSortedKeys))
    .digest('hex');
}

function withSortedKeys(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([left], [right]) => (left < right ? -1 : 1)));
}
