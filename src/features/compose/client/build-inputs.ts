import { createHash } from 'node:crypto';
import { isAbsolute, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { SWARM_IMAGE_DOMAIN } from '../../../api/index.js';
import { Pace, refusal } from '../../../base/index.js';
import { findImage } from '../../images/client/push.js';
import { imageFingerprint, type ImageInspect } from '../../images/model/image-fingerprint.js';
import { plainName, referenceIn } from '../../images/model/image-names.js';
import { contextFiles, type BuildContext } from '../model/build-context.js';
import { builtNamesOf } from '../model/builds.js';
import { dockerfileInputs, WHOLE_CONTEXT, type BaseImage } from '../model/dockerfile.js';
import { readIgnoreList } from '../model/ignore-list.js';
import { partOf, type InputParts } from '../model/input-parts.js';
import type { LocalFile } from '../model/project-disk.js';
import type { Project, ProjectService } from '../model/project.js';
import { swarmName } from '../model/swarm-names.js';
import type { BuildFlags, ProjectDeps } from './compose-cli.js';

type Build = NonNullable<ProjectService['build']>;

/** Keys of `build` whose values go into the hash as they are written. */
const HASHED_KEYS: readonly string[] = [
  'args',
  'entitlements',
  'extra_hosts',
  'isolation',
  'labels',
  'network',
  'platforms',
  'privileged',
  'provenance',
  'sbom',
  'shm_size',
  'target',
  'ulimits',
];

/**
 * The keys of `build` whose values are not hashed. Either the files and images that they name are hashed instead, or
 * they do not affect the image. If a build has a key that is in neither list, such as `secrets`, `ssh` or `no_cache`,
 * its inputs count as unknown.
 */
const UNHASHED_KEYS: readonly string[] = [
  'additional_contexts',
  'cache_from',
  'cache_to',
  'context',
  'dockerfile',
  'dockerfile_inline',
  'isPushed',
  'pull',
  'tags',
];

const TEXT_BYTES_MAX = 2 ** 20;

/** Matches the instruction of each step in BuildKit's plain progress, such as `FROM` in `#4 [1/1] FROM node:24`. */
const STEP_KEYWORD = /(?<=^#\d+ \[[^\]]*\d+\/\d+\] )\S+/gm;

/** A hash of some inputs of a build, or undefined if these inputs cannot be known. */
type Digest = string | undefined;

/**
 * The function that {@link BuildInputs.begin} returns, to be called after the build with the built image. It returns
 * the hashes of the build's inputs, or undefined if they are unknown or the image was built on another base than
 * expected.
 */
export type PendingInputs = (built: ImageInspect) => Promise<InputParts | undefined>;

/** The inputs of a build whose files are hashed, and whose base images are being identified. */
interface StartedInputs {
  readonly parts: Promise<InputParts | undefined>;
  /**
   * The build's base image. It is set only if the built image's layers can confirm it afterwards: the build is for one
   * platform, and has no other base image than that of its final stage.
   */
  readonly onlyBase: Promise<ImageInspect | undefined> | undefined;
}

/**
 * Hashes the inputs of the builds of one deployment: Dockerfiles, their options, the files that they read, and the base
 * images. Unlike the id of a built image, this hash is the same on a machine without a build cache. So it shows whether
 * a deployed image is still up to date.
 */
export class BuildInputs {
  readonly #temporaryImages: string[] = [];
  readonly #deps: ProjectDeps;
  readonly #project: Project;
  readonly #runId: string;
  readonly #flags: BuildFlags;
  readonly #bases = new Map<string, Promise<ImageInspect | undefined>>();
  /** Each context that was hashed. The text `fileState` summarises the sizes and times that its files had then. */
  readonly #hashed: { readonly context: BuildContext; readonly fileState: string }[] = [];
  readonly #whyUnknown = new Map<string, string>();
  #defaultPlatform: Promise<string> | undefined;

  constructor(deps: ProjectDeps, project: Project, runId: string, flags: BuildFlags) {
    this.#deps = deps;
    this.#project = project;
    this.#runId = runId;
    this.#flags = flags;
  }

  /**
   * Starts to hash the inputs of one service's build. Await it before the build, and call the result with the built
   * image.
   * The hash must not include a newer base image than the build has used, or the next deployment would keep an outdated
   * image. So base images are identified before the build. The exception is the usual build with a single base image.
   * That base is identified while the build runs, because the layers of the built image show afterwards whether the
   * build has used it.
   */
  async begin(name: string): Promise<PendingInputs> {
    const inputs = await this.#readInputs(name, []);
    if (inputs === undefined) return async () => undefined;
    const { parts, onlyBase } = inputs;
    if (onlyBase === undefined) await parts;
    return async (built) => (onlyBase === undefined || isBuiltOn(built, await onlyBase) ? parts : undefined);
  }

  /** Whether all that a service's build reads is known. It waits until the base images are identified. */
  async areKnown(name: string): Promise<boolean> {
    return (await (await this.#readInputs(name, []))?.parts) !== undefined;
  }

  /** Why a service's inputs cannot be known, to follow the word "because". Undefined if they can. */
  whyUnknown(name: string): string | undefined {
    return this.#whyUnknown.get(name);
  }

  /**
   * The names of the images that `#resolveBase` has built. It waits until those builds have ended. The caller removes
   * the images.
   */
  async temporaryImages(): Promise<readonly string[]> {
    await Promise.allSettled([this.#defaultPlatform]);
    await Promise.allSettled(this.#bases.values());
    return this.#temporaryImages;
  }

  /**
   * Whether a file was edited since it was hashed. The build may then have read either version, so the caller must
   * discard the hashes.
   */
  haveFilesChanged(): boolean {
    return this.#hashed.some(
      ({ context, fileState }) => fileStateOf(contextFiles(this.#deps.docker, context)) !== fileState,
    );
  }

  /**
   * Hashes the files of a build, and starts to identify its base images. Undefined if its inputs cannot be known.
   * @param dependents the services whose `service:` contexts led here, to detect a cycle.
   */
  async #readInputs(name: string, dependents: readonly string[]): Promise<StartedInputs | undefined> {
    const { build, platform } = this.#project.services[name] ?? {};
    if (build === undefined || dependents.includes(name)) return undefined;
    const unknown = (reason: string): undefined => void this.#whyUnknown.set(dependents[0] ?? name, reason);
    const { context: directory = '', dockerfile_inline: inline, additional_contexts: named = {} } = build;
    if (!isAbsolute(directory)) return unknown('its context is not on this machine');
    const path = resolve(directory, build.dockerfile ?? 'Dockerfile');
    const list = await readIgnoreList(directory, inline === undefined ? path : undefined, (one) =>
      readBuildFile(this.#deps, one),
    );
    if (list.problem !== undefined) throw refusal(`services.${name}.build: ${list.problem}`);
    const obstacle = this.#obstacleOf(build);
    if (obstacle !== undefined) return unknown(obstacle);
    const dockerfile = inline ?? new TextDecoder().decode(await readBuildFile(this.#deps, path));
    const inputs = dockerfileInputs(dockerfile, build);
    if ('unknown' in inputs) return unknown(inputs.unknown);
    const ignoreList = list.text;
    const files = await this.#contextDigest({ directory, ignoreList, sources: inputs.sources });
    if (files === undefined) return unknown('its context is too large to compare, or has a file that cannot be read');

    const contextNames = Object.keys(named).sort();
    const bases = inputs.images.filter((image) => !contextNames.map(plainName).includes(plainName(image.name)));
    const platforms = build.platforms ?? [platform];
    const alwaysPulls = build.pull === true;
    const imageDigest = async (image: BaseImage): Promise<Digest> => {
      const found = await Promise.all(platforms.map((one) => this.#baseImage(image, one, alwaysPulls)));
      if (found.includes(undefined))
        return unknown(`its base image ${image.name} has ONBUILD, is built here, or was not found`);
      return combinedDigest(found.map((one) => one && imageFingerprint({ ...one, Created: '', Manifests: [] })));
    };
    const namedDigest = async (source = ''): Promise<Digest> => {
      const [, kind, rest = ''] = /^(service:|docker-image:\/\/)(.*)$/.exec(source) ?? [];
      if (kind === 'service:') {
        const other = await this.#readInputs(swarmName(rest), [...dependents, name]);
        return (await other?.parts)?.all;
      }
      if (kind !== undefined) return imageDigest({ name: rest });
      if (!isAbsolute(source)) return unknown('one of its additional_contexts is not on this machine');
      return this.#contextDigest({ directory: source, ignoreList: '', sources: [WHOLE_CONTEXT] });
    };
    const options = HASHED_KEYS.map((key) => build[key as keyof Build]);
    const recipe = JSON.stringify([dockerfile, ignoreList, options, platform, contextNames]);
    const others = Promise.all([...bases.map(imageDigest), ...contextNames.map((key) => namedDigest(named[key]))]);
    const parts = others.then((digests): InputParts | undefined => {
      const all = combinedDigest([recipe, files, ...digests]);
      if (all === undefined) return undefined;
      const isFolder = (at: number): boolean => isAbsolute(named[contextNames[at - bases.length] ?? ''] ?? '');
      const settings = options.filter((_, at) => HASHED_KEYS[at] !== 'args');
      return {
        all,
        base: partOf(digests.filter((_, at) => !isFolder(at))),
        dockerfile: partOf(dockerfile),
        files: partOf([ignoreList, files, digests.filter((_, at) => isFolder(at))]),
        settings: partOf([settings, platform, contextNames]),
      };
    });

    const { finalBase } = inputs;
    const hasOneBase = contextNames.length === 0 && bases.every((one) => isDeepStrictEqual(one, finalBase));
    const isVerifiable = finalBase !== undefined && hasOneBase && platforms.length === 1;
    const onlyBase = isVerifiable ? this.#baseImage(finalBase, platforms[0], alwaysPulls) : undefined;
    // If the build fails, nobody awaits these promises. This keeps their errors from becoming unhandled rejections.
    void Promise.allSettled([parts, onlyBase]);
    return { parts, onlyBase };
  }

  #obstacleOf(build: Build): string | undefined {
    if (usesLegacyBuilder(this.#deps)) return 'DOCKER_BUILDKIT is off';
    const other = Object.keys(build).find((key) => !HASHED_KEYS.includes(key) && !UNHASHED_KEYS.includes(key));
    return other === undefined ? undefined : `its build section has "${other}", whose changes swarmctl cannot detect`;
  }

  /**
   * Hashes the files of a build context. Owners and times are left out, because the builder resets owners, and each
   * clone has other times.
   */
  async #contextDigest(context: BuildContext): Promise<Digest> {
    const { docker, connection } = this.#deps;
    const files = contextFiles(docker, context);
    if (files === undefined) return undefined;
    this.#hashed.push({ context, fileState: fileStateOf(files) });
    const hash = createHash('sha256');
    const pace = new Pace(connection.clock, connection.signal);
    for (const file of files) {
      const content = contentOf(file);
      if (content === undefined) return undefined;
      const permissions = file.kind === 'link' ? 0 : file.mode & 0o7777;
      hash.update(JSON.stringify([file.path, file.kind, permissions, content.length])).update(content);
      if (pace.isDue()) await pace.rest();
    }
    return hash.digest('hex');
  }

  async #baseImage(
    image: BaseImage,
    platform: string | undefined,
    alwaysPulls: boolean,
  ): Promise<ImageInspect | undefined> {
    // A base image that this project builds does not exist yet, so it cannot be identified.
    const isBuiltHere = builtNamesOf(this.#project).includes(plainName(image.name));
    if (isBuiltHere || referenceIn(image.name) === undefined) return undefined;
    this.#defaultPlatform ??= this.#deps.compose.variable('DOCKER_DEFAULT_PLATFORM');
    const target = platform ?? (await this.#defaultPlatform);
    const flags = [
      ...(target === '' ? [] : [`--platform=${target}`]),
      ...(alwaysPulls || this.#flags.pull === true ? ['--pull'] : []),
    ];
    const dockerfile = `FROM ${image.platform === undefined ? '' : `--platform=${image.platform} `}${image.name}\n`;
    const key = JSON.stringify([dockerfile, flags]);
    const base = this.#bases.get(key) ?? this.#resolveBase(dockerfile, flags);
    this.#bases.set(key, base);
    return base;
  }

  /**
   * Finds out which image a `FROM` line means, by building a Dockerfile with only that line. Only the builder can
   * resolve the name, because the result depends on its driver, mirrors and logins, and on the engine's images. This
   * costs no extra download, because the real build reuses the layers.
   */
  async #resolveBase(dockerfile: string, flags: readonly string[]): Promise<ImageInspect | undefined> {
    const { docker, engine, connection } = this.#deps;
    const name = `${SWARM_IMAGE_DOMAIN}/building:${this.#runId}-base-${this.#temporaryImages.length}`;
    this.#temporaryImages.push(name);
    const args = ['buildx', 'build', '--load', '--progress=plain', `--tag=${name}`, ...flags, '-'];
    const { code, err } = await docker.run(args, { input: dockerfile }, connection.signal);
    // Any step besides FROM comes from an ONBUILD instruction of the base image. Such a step may read any file, so the
    // inputs count as unknown.
    const keywords = new Set(err.match(STEP_KEYWORD));
    if (code !== 0 || keywords.size !== 1 || !keywords.has('FROM')) return undefined;
    return findImage(engine, name, connection.signal);
  }
}

/** The legacy builder reads Dockerfiles and `.dockerignore` differently from BuildKit. */
export function usesLegacyBuilder({ machine }: Pick<ProjectDeps, 'machine'>): boolean {
  return /^(0|f|false)$/i.test(machine.environment['DOCKER_BUILDKIT'] ?? '');
}

/** Reads a file that builds need: a Dockerfile, an ignore list or the logins. Undefined only if there is no such file. */
export async function readBuildFile(
  { docker, machine }: Pick<ProjectDeps, 'docker' | 'machine'>,
  path: string,
  bytesMax = TEXT_BYTES_MAX,
): Promise<Uint8Array | undefined> {
  return docker.exists(path) ? machine.readFile(path, bytesMax) : undefined;
}

/** Combines digests into one. Undefined if any of them is unknown. */
export function combinedDigest(parts: readonly Digest[]): Digest {
  return parts.includes(undefined) ? undefined : createHash('sha256').update(JSON.stringify(parts)).digest('hex');
}

function isBuiltOn(built: ImageInspect, base: ImageInspect | undefined): boolean {
  const layers = built.RootFS?.Layers ?? [];
  return base?.RootFS?.Layers?.every((layer, at) => layer === layers[at]) === true;
}

function contentOf(file: LocalFile): Uint8Array | undefined {
  try {
    return file.kind === 'folder' ? new Uint8Array() : file.read();
  } catch {
    return undefined;
  }
}

/**
 * Summarises the paths, modes, sizes and times of files, to detect edits. A folder's time is left out, because files
 * that `.dockerignore` excludes change it too.
 */
function fileStateOf(files: readonly LocalFile[] | undefined): string {
  const facts = files?.map(({ path, kind, mode, size, changedMs }) => [
    path,
    mode,
    size,
    kind !== 'folder' && changedMs,
  ]);
  return JSON.stringify(facts ?? null);
}
