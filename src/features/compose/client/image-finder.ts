import { isSwarmImage } from '../../../api/index.js';
import { isSwarmError, within } from '../../../base/index.js';
import { isSettled, type ImageFacts, type ImageUse } from '../../images/client/image-choice.js';
import { findImage, localImage } from '../../images/client/push.js';
import { ADVICE_MS, askRegistry, failedAnswer, type RegistryAnswer } from '../../images/client/registry.js';
import type { FindImage } from '../../images/client/stack-images.js';
import { imageFingerprint } from '../../images/model/image-fingerprint.js';
import { plainName, referenceIn } from '../../images/model/image-names.js';
import { TAG_DIGITS } from '../../images/model/stack-image.js';
import { isDatabase, runningDigest, type MatchedContainer } from '../model/adoption.js';
import type { Images } from '../model/builds.js';
import { membersOf } from '../model/project.js';
import type { ProjectDeps } from './compose-cli.js';
import { refusal } from './environment-checks.js';
import type { Prepared } from './prepare.js';

const ALWAYS_PULL_POLICY = /^(always|daily|weekly|every_)/;

const UNASKED: RegistryAnswer = { kind: 'unasked' };

interface Options {
  readonly built: Images;
  readonly isPlan: boolean;
  /** Whether the services get this machine's logins. */
  readonly withRegistryAuth?: boolean;
}

/**
 * Resolves the project's image names to digests. Each name is resolved once, so the plans before and after a push
 * agree.
 */
export class ImageFinder {
  readonly #deps: ProjectDeps;
  readonly #options: Options;
  readonly #nodeId: string;
  readonly #built: ReadonlySet<string>;
  /** By image name: a service whose `pull_policy` asks for the newest image. */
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
    const alwaysPulled = membersOf(project).filter(
      ({ name, service: { image = '', pull_policy = '' } }) =>
        !options.built.has(name) && !image.includes('@') && ALWAYS_PULL_POLICY.test(pull_policy),
    );
    this.#alwaysPulled = new Map(alwaysPulled.map(({ name, service }) => [plainName(service.image ?? ''), name]));
  }

  readonly find: FindImage = (use, registryAuth) => {
    const facts =
      this.#facts.get(use.name) ?? this.#examine(use, this.#options.withRegistryAuth === true ? registryAuth : '');
    this.#facts.set(use.name, facts);
    return facts;
  };

  /** Whether the stack already runs this built image, and its registry still has it. It is then not pushed again. */
  async isPublished(image: string): Promise<boolean> {
    return (await this.#facts.get(plainName(image)))?.answer.kind === 'found';
  }

  /** Forgets the answer for a pushed image, because only now does the registry know its digest. */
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
      const answer = isPlan || isNeeded ? UNASKED : await this.#ask(name, registryAuth, false);
      return { policy, answer: answer.kind === 'found' ? answer : UNASKED };
    }
    const answer = await this.#ask(name, registryAuth, isNeeded);
    const digest = this.#runningDigest(name, answer);
    if (digest !== undefined) return { policy, answer: { platforms: [], ...answer, kind: 'found', digest } };
    if (answer.kind === 'found' || policy === 'built') return { policy, answer };
    if (pullingService !== undefined && !isPlan)
      return { policy, answer: (await this.#pull(name, pullingService)) ?? answer };
    return { policy, answer, local: await this.#onManager(name) };
  }

  /**
   * The digest of the image that Compose runs under this name, if the name may now mean another image. Otherwise it is
   * not used: the containerd image store has digests for unpublished images too, and other nodes cannot pull those.
   */
  #runningDigest(name: string, { kind }: RegistryAnswer): string | undefined {
    const matches = this.#matches.filter(({ details }) => plainName(details.image) === name);
    const matched = matches.find(isDatabase) ?? matches[0];
    const mayDiffer =
      matched && (kind === 'found' || matched.details.hasTagMoved || (kind === 'failed' && isDatabase(matched)));
    return mayDiffer ? runningDigest(matched.details) : undefined;
  }

  /** Asks the registry. If the answer is only advice and not needed for the specs, the wait is short. */
  async #ask(name: string, registryAuth: string, isNeeded: boolean): Promise<RegistryAnswer> {
    const { engine, connection } = this.#deps;
    const ask = (signal: AbortSignal): Promise<RegistryAnswer> => askRegistry(engine, name, registryAuth, signal);
    try {
      return await (isNeeded ? ask(connection.signal) : within(connection.clock, ADVICE_MS, connection.signal, ask));
    } catch (error) {
      if (!isSwarmError(error) || connection.signal.aborted) throw error;
      return failedAnswer(error);
    }
  }

  /** Pulls with the docker command to learn the digest, because it may have a login that the swarm lacks. */
  async #pull(name: string, pullingService: string): Promise<RegistryAnswer | undefined> {
    const { connection, machine, docker, engine } = this.#deps;
    const { code } = await docker.run(['pull', '--', name], { isShown: true }, connection.signal);
    if (code !== 0) {
      const remedy = 'correct the name, or see docker login';
      throw refusal(machine, `services.${pullingService}.pull_policy: cannot pull ${name}: ${remedy}`);
    }
    const { RepoDigests } = await localImage(engine, name, connection.signal);
    const prefix = `${name.slice(0, name.lastIndexOf(':'))}@`;
    const digest = RepoDigests?.map(plainName).find((one) => one.startsWith(prefix));
    return digest === undefined ? undefined : { kind: 'found', digest: digest.slice(prefix.length), platforms: [] };
  }

  async #onManager(name: string): Promise<ImageFacts['local']> {
    const { connection, engine, isAdmin } = this.#deps;
    // A manager may have no engine.
    const image = isAdmin ? await findImage(engine, name, connection.signal).catch(() => undefined) : undefined;
    return image && { nodeId: this.#nodeId, fingerprint: imageFingerprint(image).slice(0, TAG_DIGITS) };
  }
}
