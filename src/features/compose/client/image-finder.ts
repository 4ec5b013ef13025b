import { isSwarmImage } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import { isSettled, type ImageFacts, type ImageUse } from '../../images/client/image-choice.js';
import { findImage, localImage } from '../../images/client/push.js';
import { registryAnswer, type RegistryAnswer } from '../../images/client/registry.js';
import type { FindImage } from '../../images/client/stack-images.js';
import { imageFingerprint } from '../../images/model/image-fingerprint.js';
import { plainName, referenceIn } from '../../images/model/image-names.js';
import { TAG_DIGITS } from '../../images/model/stack-image.js';
import { isDatabase, runningDigest, type MatchedContainer } from '../model/adoption.js';
import type { Images } from '../model/builds.js';
import { namedServicesOf } from '../model/project.js';
import type { ProjectDeps } from './compose-cli.js';
import { dockerCommandError } from './environment-checks.js';
import type { Prepared } from './prepare.js';

const ALWAYS_PULL_POLICY = /^(always|daily|weekly|every_)/;

const UNASKED: RegistryAnswer = { kind: 'unasked' };

interface Options {
  readonly built: Images;
  readonly isPlan: boolean;
}

/**
 * Resolves the project's image names to digests. Each answer is cached, so that the plans before and after a push have
 * the same digests for all images that were not pushed.
 */
export class ImageFinder {
  readonly #deps: ProjectDeps;
  readonly #options: Options;
  readonly #nodeId: string;
  readonly #built: ReadonlySet<string>;
  /**
   * The images whose `pull_policy` asks for the newest version, each with the name of one service that has this policy.
   */
  readonly #alwaysPulled: ReadonlyMap<string, string>;
  /** The containers that the deployment takes over. */
  readonly #matches: readonly MatchedContainer[];
  readonly #facts = new Map<string, Promise<ImageFacts>>();
  readonly #pushed = new Set<string>();

  constructor(
    deps: ProjectDeps,
    { project, deployTarget, opened }: Pick<Prepared, 'project' | 'deployTarget' | 'opened'>,
    options: Options,
  ) {
    this.#deps = deps;
    this.#options = options;
    this.#nodeId = deployTarget.nodeId;
    this.#matches = opened.takeover?.matches ?? [];
    this.#built = new Set([...options.built.values()].map(plainName));
    const alwaysPulled = namedServicesOf(project).filter(
      ({ name, service: { image = '', pull_policy = '' } }) =>
        !options.built.has(name) && !image.includes('@') && ALWAYS_PULL_POLICY.test(pull_policy),
    );
    this.#alwaysPulled = new Map(alwaysPulled.map(({ name, service }) => [plainName(service.image ?? ''), name]));
  }

  readonly find: FindImage = (use, registryAuth) => {
    const facts =
      this.#facts.get(use.name) ?? this.#examine(use, this.#deps.withRegistryAuth === true ? registryAuth : '');
    this.#facts.set(use.name, facts);
    return facts;
  };

  /** Whether the stack already runs this built image, and its registry still has it. It is then not pushed again. */
  async isPublished(image: string): Promise<boolean> {
    return (await this.#facts.get(plainName(image)))?.answer.kind === 'found';
  }

  /**
   * Records that the image was pushed. The cached answer is dropped, because only now does the registry know its
   * digest.
   */
  notePush(image: string): void {
    this.#pushed.add(plainName(image));
    this.#facts.delete(plainName(image));
  }

  async #examine(use: ImageUse, registryAuth: string): Promise<ImageFacts> {
    const { name } = use;
    const { isPlan } = this.#options;
    const pullingService = this.#alwaysPulled.get(name);
    const pullPolicy = pullingService === undefined ? 'keep' : 'follow';
    const policy = this.#built.has(name) ? 'built' : pullPolicy;
    const isNeeded = !isPlan && (policy === 'follow' || !isSettled(use));
    const isInNoRegistry = isSwarmImage(name) || name.startsWith('sha256:') || referenceIn(name) === undefined;
    if (isInNoRegistry) return { policy, answer: UNASKED };
    if (policy === 'built' && !this.#pushed.has(name)) {
      const answer = isPlan || isNeeded ? UNASKED : await this.#ask(name, { registryAuth });
      return { policy, answer: answer.kind === 'found' ? answer : UNASKED };
    }
    const keptImage = policy === 'keep' && isSettled(use) ? (use.held[0]?.image ?? '') : '';
    // The name has its digest, and the stack runs it already: no answer could change the specs or add a note.
    if (keptImage !== '' && name.includes('@') && !use.hasNewUser) return { policy, answer: UNASKED };
    const answer = await this.#ask(name, { registryAuth, isNeeded, keptImage });
    const digest = this.#runningDigest(name, answer);
    if (digest !== undefined) return { policy, answer: { platforms: [], ...answer, kind: 'found', digest } };
    if (answer.kind === 'found' || policy === 'built') return { policy, answer };
    if (pullingService !== undefined && !isPlan)
      return { policy, answer: (await this.#pull(name, pullingService)) ?? answer };
    return { policy, answer, local: await this.#onManager(name) };
  }

  /**
   * In a takeover, returns the digest of the image that Compose's container runs under this name, so that the service
   * keeps that image. It does so only if the name may now mean another image. Otherwise the digest is better left out:
   * the containerd image store has digests for unpublished images too, and other nodes cannot pull those.
   */
  #runningDigest(name: string, { kind }: RegistryAnswer): string | undefined {
    const matches = this.#matches.filter(({ details }) => plainName(details.image) === name);
    const matched = matches.find(isDatabase) ?? matches[0];
    const mayDiffer =
      matched && (kind === 'found' || matched.details.hasTagMoved || (kind === 'failed' && isDatabase(matched)));
    return mayDiffer ? runningDigest(matched.details) : undefined;
  }

  /**
   * Asks the registry for the image's digest. Unless the specs need the answer (`isNeeded`), it only serves for a note,
   * and the call has a short timeout.
   */
  #ask(name: string, options: Parameters<typeof registryAnswer>[3]): Promise<RegistryAnswer> {
    return registryAnswer(this.#deps.connection, this.#deps.engine, name, options);
  }

  /**
   * Pulls the image with the docker command, to learn its digest. The docker command may have a login that the swarm
   * lacks.
   */
  async #pull(name: string, pullingService: string): Promise<RegistryAnswer | undefined> {
    const { connection, machine, docker, engine } = this.#deps;
    const { code } = await docker.run(['pull', '--', name], { isShown: true }, connection.signal);
    if (code !== 0) {
      const remedy = 'correct the name, or see docker login';
      throw dockerCommandError(machine, `services.${pullingService}.pull_policy: cannot pull ${name}: ${remedy}`);
    }
    const { RepoDigests } = await localImage(engine, name, connection.signal);
    const prefix = `${name.slice(0, name.lastIndexOf(':'))}@`;
    const digest = RepoDigests?.map(plainName).find((one) => one.startsWith(prefix));
    return digest === undefined ? undefined : { kind: 'found', digest: digest.slice(prefix.length), platforms: [] };
  }

  async #onManager(name: string): Promise<ImageFacts['local']> {
    const { connection, engine, isAdmin } = this.#deps;
    if (!isAdmin) return undefined;
    const image = await findImage(engine, name, connection.signal).catch((error: unknown) => {
      // A manager may run without a Docker Engine.
      if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
      return undefined;
    });
    return image && { nodeId: this.#nodeId, fingerprint: imageFingerprint(image).slice(0, TAG_DIGITS) };
  }
}
