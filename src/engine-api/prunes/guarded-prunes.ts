import type { LocalVolumes } from '../../agent/index.js';
import { isSwarmImage } from '../../api/index.js';
import { backOffMs, errorText, NEVER, OneAtATime, sleep, WakeUp, within, type Random } from '../../base/index.js';
import type { LocalNode } from '../cluster/index.js';
import { ApiError, Filters, jsonResponse, passOn, type HttpAnswer, type HttpRequest } from '../http/index.js';
import type { MachineEngine } from '../routes/index.js';
import { Holders, volumeNames } from './holders.js';
import { removeImages, removeVolumes, type Prune, type PruneReport } from './one-by-one.js';
import { sparedAmong, type VolumesAndImages, type SparedDeps } from './spared.js';

/** Time to remove the holders. Afterwards that is tried again in the background. */
const RELEASE_MS = 60_000;
const RELEASE_BACK_OFF = { factorMs: 1_000, maxMs: 60_000 };

/** Looks for what to hold. Holding takes time, in which a deployment may bring more. */
const ATTEMPTS_MAX = 3;

export interface GuardedPrunesDeps extends SparedDeps {
  readonly node: Pick<LocalNode, 'listSpared' | 'status' | 'store'>;
  readonly machine: MachineEngine;
  readonly random: Random;
  readonly volumes: Pick<LocalVolumes, 'stamps' | 'turns' | 'fingerprint'>;
}

/** Lets the engine of this machine prune, while containers hold what the swarm needs. */
export class GuardedPrunes {
  readonly #holders: Holders;
  readonly #releaseFailed = new WakeUp();
  /** One prune at a time, because a release removes all holders. */
  readonly #turns = new OneAtATime();

  constructor(private readonly deps: GuardedPrunesDeps) {
    this.#holders = new Holders(deps.machine, deps.random);
  }

  /** Removes the holders that a crash of this program or the engine has left. Ends only with the signal. */
  async run(signal: AbortSignal): Promise<never> {
    for (let failures = 0; ; ) {
      failures = (await this.#turns.run(() => this.#release(signal), signal)) ? 0 : failures + 1;
      if (failures === 0) await this.#releaseFailed.wait(signal);
      else await sleep(this.deps.clock, backOffMs(failures, RELEASE_BACK_OFF), signal);
    }
  }

  /** Waits for the other prunes, whose holders it would remove. */
  containers(request: HttpRequest): Promise<HttpAnswer> {
    return this.#turns.run(async () => passOn(request), request.signal);
  }

  volumes(request: HttpRequest): Promise<HttpAnswer> {
    const filters = JSON.stringify({ driver: ['local'] });
    const list = async () => ({ volumes: await volumeNames(this.deps.machine, filters, request.signal), images: [] });
    return this.#inSwarm(request, () => this.deps.volumes.turns.run(() => this.#prune(request, list, removeVolumes)));
  }

  async images(request: HttpRequest): Promise<HttpAnswer> {
    if (Filters.parse(request.query).get('dangling').join() === 'true') return passOn(request);
    const list = async () => {
      const listed = await this.deps.machine.json<readonly { readonly RepoTags: readonly string[] | null }[]>(
        { method: 'GET', path: '/images/json' },
        request.signal,
      );
      return { volumes: [], images: listed.flatMap(({ RepoTags }) => RepoTags ?? []).filter(isSwarmImage) };
    };
    return this.#inSwarm(request, () => this.#prune(request, list, removeImages));
  }

  async #inSwarm(request: HttpRequest, prune: () => Promise<HttpAnswer>): Promise<HttpAnswer> {
    return this.deps.node.status().state === 'inactive' ? passOn(request) : this.#turns.run(prune, request.signal);
  }

  async #prune(
    request: HttpRequest,
    list: () => Promise<VolumesAndImages>,
    oneByOne: (prune: Prune) => Promise<PruneReport>,
  ): Promise<HttpAnswer> {
    const { machine, clock } = this.deps;
    const { path, query, version, signal } = request;
    try {
      const { spared, isHeld } = await this.#hold(list, signal);
      const report = isHeld
        ? await machine.json<PruneReport>({ method: 'POST', path, query, version }, signal)
        : await oneByOne({ machine, request, spared, nowMs: clock.nowMs() });
      return jsonResponse(200, withoutRestored(report, spared));
    } finally {
      if (!(await this.#release(NEVER))) this.#releaseFailed.notify();
    }
  }

  async #hold(
    list: () => Promise<VolumesAndImages>,
    signal: AbortSignal,
  ): Promise<{ spared: VolumesAndImages; isHeld: boolean }> {
    const seen = new Set<string>();
    const spared = { volumes: [] as string[], images: [] as string[] };
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const present = await list();
      const names = [...present.volumes, ...present.images];
      if (names.every((name) => seen.has(name))) break;
      for (const name of names) seen.add(name);
      const found = await sparedAmong(present, this.deps, signal);
      const volumes = found.volumes.filter((name) => !spared.volumes.includes(name));
      const images = found.images.filter((name) => !spared.images.includes(name));
      spared.volumes.push(...volumes);
      spared.images.push(...images);
      try {
        await this.#holders.hold({ volumes, images }, signal);
      } catch (error) {
        if (!(error instanceof ApiError) || error.kind === 'unavailable') throw error;
        this.deps.log.info(
          { error: errorText(error) },
          'cannot hold what a prune spares, and removes the rest one by one',
        );
        return { spared, isHeld: false };
      }
    }
    return { spared, isHeld: true };
  }

  /** Returns whether no holder is left. */
  async #release(signal: AbortSignal): Promise<boolean> {
    const { clock, log } = this.deps;
    try {
      await within(clock, RELEASE_MS, signal, (limited) => this.#holders.release(limited));
      return true;
    } catch (error) {
      log.debug({ error: errorText(error) }, 'cannot remove the containers of a prune, will retry');
      return false;
    }
  }
}

/** The release gives spared images their names back. */
function withoutRestored(report: PruneReport, { images }: VolumesAndImages): PruneReport {
  const ImagesDeleted = report.ImagesDeleted?.filter(({ Untagged = '' }) => !images.includes(Untagged));
  return ImagesDeleted === undefined ? report : { ...report, ImagesDeleted };
}
