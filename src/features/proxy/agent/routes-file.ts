import type { Controller, Upstream } from '../../../agent/exec/index.js';
import type { Balancer, Balancer_Server, RoutesPart } from '../../../api/index.js';
import { within, type Clock } from '../../../base/index.js';
import { fileText, withBalancers, type HttpSection } from '../model/traefik-balancers.js';
import { GUARD_TIMEOUT_MS } from '../model/traefik.js';

/**
 * How long the addresses of former tasks stay guarded. Besides diverting new connections, the guard resets Traefik's
 * open connections to tasks that are gone. If a task's node is lost, nothing else would close those connections.
 */
const KEEP_FORMER_MS = 300_000;

/** What the leader sends to a node: the text of the routes file, its version, and the tasks behind the routes. */
export type Routes = Pick<RoutesPart, 'text' | 'version' | 'balancers'>;

/**
 * The routes file of one task of the proxy. A task's address is "guarded" when the node lets connections reach it only
 * while it belongs to a live task of the expected service, and diverts them otherwise. An address enters the file only
 * once it is guarded, and stays guarded until Traefik has loaded a file without it. So no request reaches another
 * service that has since got the address.
 */
export class RoutesFile {
  #guarded: readonly Upstream[] = [];
  /** The routes that were last written with their tasks' guarded addresses. Undefined after a failure. */
  #applied: Routes | undefined;
  /**
   * What was last written to the file. `writeId` is the version of the routes plus a suffix that is new for each write.
   * It is put into the file, and our plugin prints it, which shows which write Traefik has loaded.
   */
  #written = { text: '', writeId: '', atMs: 0, count: 0 };
  /** The `writeId` of the routes file that Traefik last said it serves. */
  #loadedWriteId: string | undefined;

  constructor(
    private readonly proxy: Pick<Controller, 'writeRoutes' | 'guardUpstreams'>,
    private readonly clock: Clock,
  ) {}

  /** Whether the file lacks a task's address, because the node still guards that address for another service. */
  get isIncomplete(): boolean {
    return this.#applied !== undefined && !this.#guardsAll(this.#applied);
  }

  /**
   * Records the write id of the file that Traefik has loaded. Returns the version of the routes in that write id, or empty
   * while the file is incomplete.
   */
  noteLoaded(writeId: string): string {
    this.#loadedWriteId = writeId;
    return this.isIncomplete ? '' : writeId.replace(/_.*/, '');
  }

  /**
   * Guards the routes' addresses, and writes the file. Call it again after {@link noteLoaded}, to release former
   * addresses.
   */
  async update(routes: Routes, signal: AbortSignal): Promise<void> {
    const { guardUpstreams } = this.proxy;
    if (guardUpstreams === undefined) return this.#write(routes.text, routes.version);
    const wanted = routes.balancers.flatMap(upstreamsOf);
    const isNew = routes !== this.#applied;
    if (!isNew && !this.#canRelease(wanted)) return;
    try {
      // If no new guard is needed, the file is written first, so that a task that is about to stop leaves it at once.
      if (this.#guardsAll(routes)) await this.#write(this.#textOf(routes), routes.version);
      this.#guarded = await within(this.clock, GUARD_TIMEOUT_MS, signal, (inner) =>
        guardUpstreams(wanted, isNew ? 'add' : 'replace', inner),
      );
      await this.#write(this.#textOf(routes), routes.version);
      this.#applied = routes;
    } catch (error) {
      this.#guarded = [];
      this.#applied = undefined;
      if (!signal.aborted) await this.#write(routes.text, routes.version);
      throw error;
    }
  }

  /** Whether to stop guarding the addresses that the routes no longer have. */
  #canRelease(wanted: readonly Upstream[]): boolean {
    if (this.#loadedWriteId !== this.#written.writeId) return false;
    const isDue = this.clock.monotonicMs() - this.#written.atMs >= KEEP_FORMER_MS;
    return this.isIncomplete || (isDue && this.#guarded.length > wanted.length);
  }

  #guardsAll({ balancers }: Routes): boolean {
    const keys = new Set(this.#guarded.map(keyOf));
    return balancers.flatMap(upstreamsOf).every((one) => keys.has(keyOf(one)));
  }

  /** The leader's routes file, with the tasks' addresses added as far as they are guarded. */
  #textOf({ text, balancers }: Routes): string {
    const keys = new Set(this.#guarded.map(keyOf));
    const guarded = balancers.map((balancer) => {
      const { serviceId, tasks, fallback } = balancer;
      const isGuarded = (server: Balancer_Server): boolean => keys.has(keyOf({ ...server, serviceId }));
      return {
        ...balancer,
        tasks: tasks.filter(isGuarded),
        fallback: fallback && isGuarded(fallback) ? fallback : undefined,
      };
    });
    const file = JSON.parse(text) as { readonly http: HttpSection };
    return fileText({ ...file, http: withBalancers(file.http, guarded) });
  }

  async #write(text: string, version: string): Promise<void> {
    if (text === this.#written.text) return;
    const count = this.#written.count + 1;
    const writeId = `${version}_${Math.round(this.clock.nowMs())}_${count}`;
    await this.proxy.writeRoutes?.(text.replace(version, writeId));
    this.#written = { text, writeId, count, atMs: this.clock.monotonicMs() };
  }
}

function upstreamsOf({ name, serviceId, networkId, fallback, tasks }: Balancer): readonly Upstream[] {
  if (fallback === undefined) return [];
  const common = { balancer: name, serviceId, networkId, virtualAddress: fallback.address };
  // A substitute may get the connections that are diverted from a task that is not live. An excluded task gets no
  // requests, and so is no substitute. The fallback, which is the service's virtual address, is treated the same way.
  return [...tasks, { ...fallback, isExcluded: true }].map(({ address, port, isExcluded }) => ({
    ...common,
    address,
    port,
    isSubstitute: !isExcluded,
  }));
}

function keyOf({ serviceId, address, port }: Pick<Upstream, 'serviceId' | 'address' | 'port'>): string {
  return `${serviceId} ${address}:${port}`;
}
