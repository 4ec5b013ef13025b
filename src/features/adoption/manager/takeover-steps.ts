import {
  create,
  Data,
  DeployedService_State,
  isOnNode,
  Logs,
  nameOf,
  ProjectReportSchema,
  stackOf,
  Takeover_LogSchema,
  Takeover_State,
  valueMask,
  type Deployment,
  type ProjectReport,
  type Takeover,
  type Takeover_Log,
  type Task,
} from '../../../api/index.js';
import { errorText, pollUntil, SECOND_MS, within, type FeatureLog } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { endOfLog } from '../../logs/model/end-of-log.js';
import { StackRemoval } from '../../stacks/manager/stack-removal.js';
import { failedTaskOf } from '../../stacks/model/index.js';
import { putVariables, storedVariables } from '../../variables/model/records.js';
import { merged } from '../../variables/model/variables.js';
import { adoptedProjects } from '../model/adopted-projects.js';
import { isUnderWay, projectOf, takeovers, withoutVariables } from '../model/takeovers.js';
import type { ProjectNodeDeps, ProjectNodes } from './project-nodes.js';
import { deploymentOf, isStalled, jobsOf, verdictOn } from './takeover-rules.js';

const { SWITCHING, FINISHING, REVERTING, ADOPTED, REVERTED } = Takeover_State;

const POLL_MS = 100;

/** The timeout for reading a log before a revert. It is short, because the application is down meanwhile. */
const LOG_TIMEOUT_MS = 5 * SECOND_MS;

/** Limits on the logs of failed services that a takeover's record keeps, because that record is in the Raft log. */
const LOGS_MAX = 5;
const LINE_LENGTH_MAX = 1_000;

type Mask = (text: string) => string;

export interface StepDeps extends ProjectNodeDeps {
  readonly log: FeatureLog;
  /** Opens a channel to this manager's own RPC services. */
  readonly connect: () => RpcChannel;
}

/** Finishes or reverts one takeover, starting from the state in which an earlier attempt or leader has left it. */
export class TakeoverSteps {
  constructor(
    private readonly stack: string,
    private readonly nodes: ProjectNodes,
    private readonly deps: StepDeps,
    private readonly signal: AbortSignal,
  ) {}

  async run(): Promise<void> {
    // The record is read in `update` and not in `view`, because `update` waits for a deployment that is still being
    // committed.
    let takeover = await this.deps.store.update((tx) => takeovers.get(tx, this.stack));
    if (takeover === undefined || !isUnderWay(takeover)) return;
    if (takeover.state === SWITCHING) takeover = await this.#awaitVerdict(takeover);
    try {
      await (takeover.state === FINISHING ? this.#finish(takeover) : this.#revert(takeover));
    } catch (error) {
      const trouble = errorText(error);
      if (!this.signal.aborted && trouble !== takeover.trouble) await this.#put({ ...takeover, trouble });
      throw error;
    }
  }

  async #awaitVerdict(takeover: Takeover): Promise<Takeover> {
    const { store, clock } = this.deps;
    const startMs = clock.monotonicMs();
    let lastNotStalledMs = startMs;
    const verdict = await this.#poll((tx) => {
      const deployment = deploymentOf(tx, takeover);
      const nowMs = clock.monotonicMs();
      if (!isStalled(deployment)) lastNotStalledMs = nowMs;
      const found = verdictOn(takeover, deployment, { waitedMs: nowMs - startMs, stalledMs: nowMs - lastNotStalledMs });
      return found && { ...found, deployment };
    });
    const failure = verdict?.state === REVERTING ? await this.#maskedFailure(takeover, verdict) : undefined;
    const jobs = store.view((tx) => jobsOf(tx, verdict?.deployment));
    return this.#put({ ...withoutVariables(takeover), ...verdict, ...jobs, ...failure }, (tx) => {
      if (verdict?.state !== Takeover_State.FINISHING) return;
      const variables = merged(takeover.request?.variables ?? [], storedVariables(tx, this.stack));
      putVariables(tx, this.deps.random, this.stack, variables);
    });
  }

  async #maskedFailure(
    takeover: Takeover,
    { reason, deployment }: { readonly reason: string; readonly deployment: Deployment | undefined },
  ): Promise<Pick<Takeover, 'reason' | 'logs'>> {
    const mask = this.deps.store.view((tx) => this.#maskOf(tx, takeover));
    return { reason: mask(reason), logs: await this.#logs(deployment, mask) };
  }

  /** A revert removes the services, so a later reader of the record could no longer know which values to hide. */
  #maskOf(tx: ReadTransaction, { request }: Takeover): Mask {
    const services = tx.find('service', by.all()).filter(({ spec }) => stackOf(spec) === this.stack);
    const values = [...(request?.variables ?? []), ...storedVariables(tx, this.stack)].map(({ value }) => value);
    const specs = services.flatMap(({ spec }) => spec?.task ?? []);
    return valueMask(services, specs, { values, names: services.map(nameOf) });
  }

  /**
   * Reads the last log lines of the services that have not come up, before the revert removes them with their tasks. It
   * reads several logs, because one service often fails because of another.
   */
  #logs(deployment: Deployment | undefined, mask: Mask): Promise<Takeover_Log[]> {
    const { FAILED, STALLED, WORKING } = DeployedService_State;
    const services = deployment?.services ?? [];
    const culprits = [FAILED, STALLED, WORKING]
      .flatMap((state) => services.filter((one) => one.state === state))
      .flatMap((one) => {
        const tasks = this.deps.store.view((tx) => tx.find('task', by.service(one.serviceId)));
        const task = failedTaskOf(one, tasks) ?? tasks.find(isOnNode);
        return task === undefined ? [] : { service: one.name, task };
      });
    return Promise.all(culprits.slice(0, LOGS_MAX).map(({ service, task }) => this.#logOf(service, task, mask)));
  }

  async #logOf(service: string, task: Task, mask: Mask): Promise<Takeover_Log> {
    const { clock, connect } = this.deps;
    const read = (signal: AbortSignal) => endOfLog(createClient(Logs, connect()), task.id, signal);
    const log = await within(clock, LOG_TIMEOUT_MS, this.signal, read).catch(() => undefined);
    const lastLines = log?.lastLines.map((line) => mask(line).slice(0, LINE_LENGTH_MAX)) ?? [];
    return create(Takeover_LogSchema, { service, lastLines });
  }

  async #finish(takeover: Takeover): Promise<void> {
    const { oldCopies } = await this.#askNode(takeover, 'remove');
    await this.#put({ ...takeover, state: ADOPTED, trouble: '', oldCopies });
    this.deps.log.info({ stack: this.stack }, 'adopted a Compose project');
  }

  async #revert(takeover: Takeover): Promise<void> {
    const { stack, signal } = this;
    const options = {
      stack,
      isWanted: (tx: ReadTransaction) => takeovers.get(tx, stack)?.state === REVERTING,
      // The revert waits for this node even while it is down, because a task there may still write to the project's
      // volumes.
      awaitedNodeId: projectOf(takeover).nodeId,
      keptIds: takeover.earlierIds,
    };
    const removal = new StackRemoval(options, this.deps, signal);
    await removal.removeServices();
    const { missing, resumption } = await this.#askNode(takeover, 'resume');
    // Failures of the following removals are ignored: an object that something else uses by now may stay.
    await removal.removeOtherObjects();
    const data = createClient(Data, removal.channel);
    for (const volume of takeover.request?.claims ?? [])
      await removal.attempt(() => data.forgetData({ volume }, { signal }));
    const reverted = { ...takeover, state: REVERTED, trouble: '', missing, resumption };
    await this.#put(reverted, (tx) => adoptedProjects.remove(tx, stack));
    this.deps.log.warn({ stack }, 'a stack has not come up, so its Compose project was started again');
  }

  /**
   * Has the project's node start Compose's containers again (`resume`), or remove them. If that node has left the
   * swarm, all containers are reported as missing.
   */
  async #askNode(takeover: Takeover, action: 'resume' | 'remove'): Promise<ProjectReport> {
    const project = projectOf(takeover);
    const { saved } = takeover;
    if (this.deps.store.view((tx) => tx.get('node', project.nodeId)) === undefined)
      return create(ProjectReportSchema, { missing: saved?.containers.map(({ name }) => name) ?? [] });
    return this.nodes.ask(project, { case: action, value: saved ?? {} }, this.signal);
  }

  #poll<T>(look: (tx: ReadTransaction) => T | undefined): Promise<T | undefined> {
    const { store, clock } = this.deps;
    return pollUntil(async () => store.view(look), { clock, signal: this.signal, periodMs: POLL_MS });
  }

  async #put(takeover: Takeover, also?: (tx: WriteTransaction) => void): Promise<Takeover> {
    this.signal.throwIfAborted();
    await this.deps.store.update((tx) => {
      takeovers.put(tx, this.deps.random, takeover);
      also?.(tx);
    });
    return takeover;
  }
}
