import {
  Adoptions,
  create,
  SavedProjectSchema,
  Takeover_State,
  TakeoverSchema,
  type Acceptance,
  type CompareProjectRequest,
  type DeployStackRequest,
  type Takeover,
} from '../../../api/index.js';
import { errorText, invalid, refusal, RetryByKey, type Component } from '../../../base/index.js';
import { bindService, callingNode, type BoundService } from '../../../rpc/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { supplyImage, type SupplyDeps } from '../../data/manager/index.js';
import { servicesOfStack } from '../../stacks/model/index.js';
import { checkVariables } from '../../variables/model/variables.js';
import { stillTakingOverError } from '../model/admission.js';
import { adoptedProjects } from '../model/adopted-projects.js';
import { withChoices } from '../model/own-files.js';
import { isUnderWay, projectOf, takeovers, withoutVariables } from '../model/takeovers.js';
import { readFileHashes } from './file-hashes.js';
import { ProjectNodes } from './project-nodes.js';
import { deploymentOf, objectIdsOf, plannedContainers } from './takeover-rules.js';
import { TakeoverSteps, type StepDeps } from './takeover-steps.js';

const RETRIES = { firstDelayMs: 250, maxDelayMs: 15_000, perLaneMax: 1 };

type Deploy = () => Promise<Acceptance['outcome']>;

/** Serves the Adoptions RPCs on the leader, begins takeovers of Compose projects, and finishes or reverts them. */
export class TakeoverServer implements Component {
  readonly #nodes: ProjectNodes;
  /**
   * The stacks whose takeover is still stopping Compose's containers. They have no deployment yet, so `TakeoverSteps`
   * must not run for them: it would take the missing deployment for a failure.
   */
  readonly #stoppingCompose = new Set<string>();
  #queue: RetryByKey | undefined;

  constructor(private readonly deps: StepDeps & SupplyDeps) {
    this.#nodes = new ProjectNodes(deps);
  }

  run(signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.deps;
    this.#queue = new RetryByKey(RETRIES, {
      clock,
      log,
      laneOf: (stack) => stack,
      work: async (stack, inner) => {
        if (!this.#stoppingCompose.has(stack)) await new TakeoverSteps(stack, this.#nodes, this.deps, inner).run();
      },
      onFailure: (stack, _attempts, error) =>
        log.debug({ stack, error: errorText(error) }, 'cannot end an adoption, will retry'),
    });
    for (const takeover of store.view(takeovers.all).filter(isUnderWay)) this.#queue.push(projectOf(takeover).stack);
    return this.#queue.run(signal);
  }

  service(): BoundService {
    return bindService(Adoptions, {
      inspectProject: (request, { signal }) =>
        this.#nodes.ask(request, { case: 'inspect', value: request.project }, signal),
      compareProject: (request, { signal }) => {
        const value = this.deps.store.view((tx) => withLogDrivers(tx, request));
        return this.#nodes.ask(request, { case: 'compare', value }, signal);
      },
      readEnvFiles: (request, { signal }) => this.#nodes.ask(request, { case: 'read', value: request }, signal),
      findInnerMounts: (request, { signal }) =>
        this.#nodes.ask(request, { case: 'findMounts', value: request }, signal),
      listBuildFiles: (request, { signal }) =>
        this.#nodes.ask(request, { case: 'listBuildFiles', value: request }, signal),
      readFileHashes: async (request, { signal }) => ({
        nodes: await readFileHashes(request, { store: this.deps.store, projectNodes: this.#nodes }, signal),
      }),
      prepareTakeover: async ({ nodeId, folders, images }, { signal }) => {
        for (const image of images) await supplyImage(image, nodeId, this.deps, signal);
        if (folders.length > 0) await this.#nodes.ask({ nodeId }, { case: 'bind', value: { folders } }, signal);
        return {};
      },
      getTakeover: async ({ stack }) =>
        this.deps.store.view((tx) => {
          const found = takeovers.get(tx, stack);
          return {
            takeover: found && { ...withoutVariables(found), deployment: found.deployment ?? deploymentOf(tx, found) },
          };
        }),
      reportProject: async ({ orderId, report }, context) => {
        this.#nodes.reports.take(callingNode(context), orderId, report);
        return {};
      },
    });
  }

  /**
   * Wraps every deployment that has passed its checks, and calls `deploy` to run it. If the request asks for a
   * takeover, it first stores the takeover's record and stops Compose's containers.
   */
  async around(request: DeployStackRequest, deploy: Deploy, signal: AbortSignal): ReturnType<Deploy> {
    const { store, random } = this.deps;
    const { stack } = request;
    if (this.#stoppingCompose.has(stack)) throw stillTakingOverError(stack);
    store.view((tx) => checkNoConflictingTakeover(tx, request));
    if (request.adoption === undefined) return deploy();
    this.#stoppingCompose.add(stack);
    let takeover: Takeover | undefined;
    try {
      takeover = await this.#begin(request, signal);
      await this.#nodes.ask(projectOf(takeover), { case: 'stop', value: takeover.saved ?? {} }, signal);
      const outcome = await deploy();
      if (outcome.case !== 'accepted') throw refusal(`somebody has changed ${stack} meanwhile`);
      return outcome;
    } catch (error) {
      const reason = signal.aborted ? 'the command was interrupted while Compose stopped' : errorText(error);
      await store.update((tx) => {
        const stored = takeovers.get(tx, stack);
        const isThisTakeover = stored !== undefined && stored.orderId === takeover?.orderId;
        if (isThisTakeover && stored.state === Takeover_State.SWITCHING)
          takeovers.put(tx, random, { ...stored, reason });
      });
      throw error;
    } finally {
      this.#stoppingCompose.delete(stack);
      this.#queue?.push(stack);
    }
  }

  /** Stores the record of a new takeover. It has everything that any later leader needs to start Compose again. */
  async #begin(deployment: DeployStackRequest, signal: AbortSignal): Promise<Takeover> {
    const { store, clock, random } = this.deps;
    const { stack, order, adoption: request } = deployment;
    if (request?.project?.stack !== stack) throw invalid('adoption.project.stack: must be the stack of the deployment');
    checkVariables(request.variables);
    const { project, containerIds } = request;
    const report = await this.#nodes.ask(project, { case: 'save', value: project.project }, signal);
    const saved = withChoices(plannedContainers(report.saved ?? create(SavedProjectSchema), containerIds), request);
    return store.update((tx) => {
      checkNoConflictingTakeover(tx, deployment);
      const earlierIds = objectIdsOf(tx, stack);
      const facts = { request, saved, earlierIds, orderId: order?.id ?? '', startedMs: clock.nowMs() };
      const takeover = create(TakeoverSchema, facts);
      takeovers.put(tx, random, takeover);
      adoptedProjects.put(tx, random, project);
      return takeover;
    });
  }
}

/** Gives the swarm's default log driver to each spec that names none, because its tasks would get that driver. */
function withLogDrivers(tx: ReadTransaction, request: CompareProjectRequest): CompareProjectRequest {
  const logDriver = tx.find('cluster', by.all())[0]?.spec?.taskDefaults?.logDriver;
  const replacements = Object.entries(request.replacements).map(([id, spec]) => {
    const task = spec.task && { ...spec.task, logDriver: spec.task.logDriver ?? logDriver };
    return [id, { ...spec, task }] as const;
  });
  return { ...request, replacements: Object.fromEntries(replacements) };
}

function checkNoConflictingTakeover(tx: ReadTransaction, { stack, order, adoption }: DeployStackRequest): void {
  const last = takeovers.get(tx, stack);
  if (last !== undefined && isUnderWay(last) && last.state !== Takeover_State.FINISHING)
    throw stillTakingOverError(stack, last);
  if (adoption === undefined) return;
  if (last?.orderId === order?.id) throw refusal(`this adoption of ${stack} has ended already`);
  if (servicesOfStack(tx, stack).length > 0) throw refusal(`stack ${stack} exists already: choose another name`);
  for (const other of takeovers.all(tx).filter(isUnderWay).map(projectOf)) {
    const isSame = other.nodeId === adoption.project?.nodeId && other.project === adoption.project.project;
    if (isSame || other.stack === stack) throw stillTakingOverError(other.stack);
  }
}
