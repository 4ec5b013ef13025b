import { isSwarmImage } from '../../../api/index.js';
import { isSwarmError, within } from '../../../base/index.js';
import { isSettled, type ImageFacts, type ImageUse } from '../../images/client/image-choice.js';
import { plainName, referenceIn } from '../../images/model/image-names.js';
import { findImage, localImage } from '../../images/client/push.js';
import { ADVICE_MS, askRegistry, failedAnswer, type RegistryAnswer } from '../../images/client/registry.js';
import type { FindImage } from '../../images/client/stack-images.js';
import { imageFingerprint } from '../../images/model/image-fingerprint.js';
import { TAG_DIGITS } from '../../images/model/stack-image.js';
import { isDatabase, runningDigest, type Twin } from '../model/adoption.js';
import type { Images } from '../model/builds.js';
import { membersOf } from '../model/project.js';
import type { ProjectDeps } from './compose-cli.js';
import type { Prepared } from './prepare.js';
import { refusal } from './surroundings.js';

const FOLLOWING_POLICY = /^(always|daily|weekly|every_)/;

const UNASKED: RegistryAnswer = { kind: 'unasked' };

interface Options {
  readonly built: Images;
  readonly isPlan: boolean;
  /** Whether the services get this machine's logins. */
  readonly withRegistryAuth?: boolean;
}

/** Finds out what a project's image names stand for. It asks once for each, so the plans before and after a push agree. */
export class ImageFinder {
  readonly #tools: ProjectDeps;
  readonly #options: Options;
  readonly #nodeId: string;
  readonly #built: ReadonlySet<string>;
  /** By image name: a service that asks for its newest image. */
  readonly #followers: ReadonlyMap<string, string>;
  /** The containers that the deployment takes over. */
  readonly #twins: readonly Twin[];
  readonly #facts = new Map<string, Promise<ImageFacts>>();
  readonly #pushed = new Set<string>();

  constructor(
    tools: ProjectDeps,
    { project, site, opened }: Pick<Prepared, 'project' | 'site' | 'opened'>,
    options: Options,
  ) {
    [this.#tools, this.#options, this.#nodeId] = [tools, options, site.nodeId];
    this.#twins = opened.takeover?.twins ?? [];
    this.#built = new Set([...options.built.values()].map(plainName));
    const followers = membersOf(project).filter(
      ({ name, service: { image = '', pull_policy = '' } }) =>
        !options.built.has(name) && !image.includes('@') && FOLLOWING_POLICY.test(pull_policy),
    );
    this.#followers = new Map(followers.map(({ name, service }) => [plainName(service.image ?? ''), name]));
  }

  readonly find: FindImage = (use, registryAuth) => {
    const facts =
      this.#facts.get(use.name) ?? this.#examine(use, this.#options.withRegistryAuth === true ? registryAuth : '');
    this.#facts.set(use.name, facts);
    return facts;
  };

  /** Whether a built image runs in the stack, and its registry still has it. Another push could only move its tag. */
  async isPublished(image: string): Promise<boolean> {
    return (await this.#facts.get(plainName(image)))?.answer.kind === 'found';
  }

  /** A registry knows the digest of a built image only after the push. */
  notePush(image: string): void {
    this.#pushed.add(plainName(image));
    this.#facts.delete(plainName(image));
  }

  async #examine(use: ImageUse, registryAuth: string): Promise<ImageFacts> {
    const { name } = use;
    const { isPlan } = this.#options;
    const follower = this.#followers.get(name);
    const policy = this.#built.has(name) ? 'built' : follower === undefined ? 'keep' : 'follow';
    const isNeeded = !isPlan && (policy === 'follow' || !isSettled(use));
    if (isSwarmImage(name) || name.startsWith('sha256:') || referenceIn(name) === undefined)
      return { policy, answer: UNASKED };
    if (policy === 'built' && !this.#pushed.has(name)) {
      const answer = isPlan || isNeeded ? UNASKED : await this.#ask(name, registryAuth, false);
      return { policy, answer: answer.kind === 'found' ? answer : UNASKED };
    }
    const answer = await this.#ask(name, registryAuth, isNeeded);
    const digest = this.#runningDigest(name, answer);
    if (digest !== undefined) return { policy, answer: { platforms: [], ...answer, kind: 'found', digest } };
    if (answer.kind === 'found' || policy === 'built') return { policy, answer };
    if (follower !== undefined && !isPlan) return { policy, answer: (await this.#pull(name, follower)) ?? answer };
    return { policy, answer, local: await this.#onManager(name) };
  }

  /** With the containerd image store, even an image that no registry has gets a digest, by which no other node finds it. */
  #runningDigest(name: string, { kind }: RegistryAnswer): string | undefined {
    const twins = this.#twins.filter(({ details }) => plainName(details.image) === name);
    const twin = twins.find(isDatabase) ?? twins[0];
    const mayDiffer = twin && (kind === 'found' || twin.details.hasTagMoved || (kind === 'failed' && isDatabase(twin)));
    return mayDiffer ? runningDigest(twin.details) : undefined;
  }

  async #ask(name: string, registryAuth: string, isNeeded: boolean): Promise<RegistryAnswer> {
    const { engine, connection } = this.#tools;
    const ask = (signal: AbortSignal): Promise<RegistryAnswer> => askRegistry(engine, name, registryAuth, signal);
    try {
      return await (isNeeded ? ask(connection.signal) : within(connection.clock, ADVICE_MS, connection.signal, ask));
    } catch (error) {
      if (!isSwarmError(error) || connection.signal.aborted) throw error;
      return failedAnswer(error);
    }
  }

  /** The docker command may have a login that the swarm lacks. */
  async #pull(name: string, follower: string): Promise<RegistryAnswer | undefined> {
    const { connection, machine, docker, engine } = this.#tools;
    const { code } = await docker.run(['pull', '--', name], { isShown: true }, connection.signal);
    if (code !== 0) {
      const remedy = 'correct the name, or see docker login';
      throw refusal(machine, `services.${follower}.pull_policy: cannot pull ${name}: ${remedy}`);
    }
    const { RepoDigests } = await localImage(engine, name, connection.signal);
    const prefix = `${name.slice(0, name.lastIndexOf(':'))}@`;
    const digest = RepoDigests?.map(plainName).find((one) => one.startsWith(prefix));
    return digest === undefined ? undefined : { kind: 'found', digest: digest.slice(prefix.length), platforms: [] };
  }

  async #onManager(name: string): Promise<ImageFacts['local']> {
    const { connection, engine, isAdmin } = this.#tools;
    // A manager may have no engine.
    const image = isAdmin ? await findImage(engine, name, connection.signal).catch(() => undefined) : undefined;
    return image && { nodeId: this.#nodeId, fingerprint: imageFingerprint(image).slice(0, TAG_DIGITS) };
  }
}
