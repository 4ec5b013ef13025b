import { DeployedService_Change, WatchActionKind, type Deployment } from '../api/index.js';
import { errorText, runTogether, sleep, type Component } from '../base/index.js';
import { cameWhole, DEPLOYMENT_KIND, deploymentIn, deploymentsIn } from '../features/stacks/model/index.js';
import { deploymentRow } from './deployments.js';
import { callOf } from './manager.js';
import { deploymentTitle } from './model/deployment.js';
import { changeKey } from './model/history.js';
import { stackHref } from './model/route.js';
import type { HistoryEvent } from './model/rows.js';
import { names } from './model/text.js';
import type { PictureDeps } from './picture.js';

const FIRST_RETRY_MS = 1_000;
const LAST_RETRY_MS = 30_000;

const TONES = { running: 'note', succeeded: 'ok', failed: 'failed', overtaken: 'warning' } as const;

const PUT = (WatchActionKind.WATCH_ACTION_CREATE | WatchActionKind.WATCH_ACTION_UPDATE) as WatchActionKind;

/** Keeps one entry of the history for each deployment, while somebody is watching. */
export class DeploymentNews implements Component {
  constructor(private readonly deps: PictureDeps) {}

  async run(signal: AbortSignal): Promise<void> {
    const { clock, feed, log } = this.deps;
    for (let delayMs = FIRST_RETRY_MS; ; delayMs = Math.min(2 * delayMs, LAST_RETRY_MS)) {
      await feed.someone(signal);
      const startMs = clock.monotonicMs();
      // The state of the connection shows a manager that does not answer.
      await runTogether(signal, [(inner) => this.#follow(inner), (inner) => feed.nobody(inner)]).catch(
        (error: unknown) => log.debug({ error: errorText(error) }, 'the dashboard cannot follow deployments'),
      );
      if (clock.monotonicMs() - startMs > LAST_RETRY_MS) delayMs = FIRST_RETRY_MS;
      await sleep(clock, delayMs, signal);
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const manager = this.deps.manager();
    if (manager === undefined) return;
    const messages = manager.watch.watch({ entries: [{ kind: DEPLOYMENT_KIND, action: PUT }] }, { signal });
    for await (const { events } of messages) {
      // The first message has no events. From then on, no change is missed.
      if (events.length === 0) {
        const request = { filters: { kind: DEPLOYMENT_KIND } };
        this.#tell(deploymentsIn((await manager.control.listResources(request, callOf({ signal }))).resources));
      }
      const resources = events.flatMap(({ object }) => (object?.Object.case === 'resource' ? object.Object.value : []));
      this.#tell(resources.flatMap((resource) => deploymentIn(resource) ?? []));
    }
  }

  /** Most changes of a record leave its entry as it is. */
  #tell(deployments: readonly Deployment[]): void {
    const { feed } = this.deps;
    const told = new Set(feed.swarm.history.flatMap((event) => (event.deployment ? JSON.stringify(event) : [])));
    const history = deployments.flatMap((one) => entryOf(one) ?? []).filter((one) => !told.has(JSON.stringify(one)));
    if (history.length > 0) feed.tell({ history });
  }
}

/** The change of a single service says more in its own words, and has no entry here. */
function entryOf(deployment: Deployment): HistoryEvent | undefined {
  const { UNCHANGED, REPEATED, REMOVED } = DeployedService_Change;
  const { stack, number, services } = deployment;
  const changed = services.filter(({ change }) => change !== UNCHANGED && change !== REPEATED);
  if (!cameWhole(deployment) && changed.length < 2) return undefined;
  const row = deploymentRow(deployment);
  const failed = row.services.filter(({ state }) => state === 'failed').map(({ name }) => name);
  const changes = changed.length === 0 ? 'no service changed' : `changes: ${names(changed.map(({ name }) => name))}`;
  const parts = [failed.length > 0 && `${names(failed)} failed`, row.commit && `commit ${row.commit}`, changes];
  const written = services.filter(({ change }) => change !== UNCHANGED);
  return {
    atMs: row.endedMs || row.startedMs,
    tone: TONES[row.state],
    text: deploymentTitle(row, stack),
    reason: parts.filter(Boolean).join('; '),
    href: stackHref(stack),
    deployment: {
      id: `${stack} ${number} ${row.startedMs}`,
      changes: written.map((one) => changeKey(one.serviceId, one.change === REMOVED ? undefined : one.specVersion)),
    },
  };
}
