import {
  create,
  DeclaredStackSchema,
  Deployments,
  encodedLength,
  StackServicesResponseSchema,
  type DeclaredStack,
  type DeploymentOrder,
  type DeployStackRequest,
  type RollbackPlan,
  type RollbackStackRequest,
  type StackItem,
  type StackPlan,
  type StackServicesRequest,
  type StackServicesResponse,
  type StoreSnapshot,
} from '../../../api/index.js';
import { Code, invalid, LONG_STEP, Pace, SwarmError, type Component } from '../../../base/index.js';
import { checkSecretDriver, type ControlContext } from '../../../manager/control-api/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import { checkLossesNamed, lossIds } from '../../../specs/losses.js';
import { by, runReconciler, type ReadTransaction, type Store } from '../../../store/index.js';
import { planVerb } from '../../stops/manager/requests.js';
import type { Verb } from '../../stops/model/verbs.js';
import { basisOf } from './basis.js';
import type { NodeQuestions, Rehearsal, Rehearse, StackAutomation } from './deps.js';
import { StackRevisions } from './history/stacks.js';
import { Intake, type IntakeResult } from './intake.js';
import { planRollback } from './plan-rollback.js';
import { lossesOfPlan, planStack, refusalOf, type DesiredStack } from './plan-stack.js';
import { ReleaseWatch } from './releases/release-watch.js';
import { DeploymentWatch, type WatchDeps } from './watch.js';
import { replaceTasks } from './write-service.js';

/**
 * The size limit for all specs, secrets and configs of one deployment, because the leader holds them in memory twice.
 */
const STACK_BYTES_MAX = 64 * 2 ** 20;

/**
 * The most characters in the `account` and `commit` of a client's request (`DeploymentOrder`), and in its lists of
 * backup snapshots and of losses. Every record stores them.
 */
const ORDER_TEXT_MAX = 200;
const ORDER_LIST_MAX = 20_000;

export interface DeploymentDeps
  extends NodeQuestions,
    Omit<WatchDeps, 'pendingRequestIds'>,
    Pick<ControlContext, 'secretDrivers' | 'heapBytes'> {
  readonly store: Store & { save(): StoreSnapshot };
  readonly automation: StackAutomation;
  readonly rehearse: (...given: [...Parameters<Rehearse>, AbortSignal]) => Promise<Rehearsal>;
  /**
   * Resolves once this manager is confirmed as the leader, and its store has every write that was acknowledged so far.
   */
  readonly readBarrier: (signal: AbortSignal) => Promise<unknown>;
  /**
   * A hook that is called instead of `deploy` for a deployment that has passed its checks. It calls `deploy` itself, or
   * refuses the request. The adoption feature uses it to stop Compose's containers first.
   */
  readonly around?: (
    request: DeployStackRequest,
    deploy: () => Promise<IntakeResult>,
    signal: AbortSignal,
  ) => Promise<IntakeResult>;
}

/** Implements the gRPC service `Deployments`. `run` follows the accepted deployments until they end. */
export class DeploymentServer implements Component {
  readonly #deps: DeploymentDeps;
  readonly #intake: Intake;

  constructor(deps: DeploymentDeps) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'deployments' }) };
    this.#intake = new Intake(this.#deps);
  }

  run(signal: AbortSignal): Promise<void> {
    const deps = { ...this.#deps, pendingRequestIds: this.#intake.pendingRequestIds, wakeUp: this.#intake.wakeUp };
    return runReconciler((tx) => new DeploymentWatch(deps, tx), deps, signal);
  }

  /** The component that compares new versions with old ones, and watches them afterwards. */
  get releases(): Component {
    return { run: (signal) => runReconciler((tx) => new ReleaseWatch(this.#deps, tx), this.#deps, signal) };
  }

  /** The component that records single changes and revisions, and rolls failed deployments back. */
  get history(): Component {
    const { rollbackDeps, acts } = this.#deps.automation;
    return new StackRevisions({ ...this.#deps, ...rollbackDeps }, acts);
  }

  service(): BoundService {
    return bindService(Deployments, {
      planStack: async (requests, { signal }) => {
        const desired = await joinMessages(requests);
        await this.#deps.readBarrier(signal);
        return this.#plan(desired, signal);
      },
      deployStack: async (requests, { signal }) => ({
        outcome: await this.#deploy(await joinMessages(requests), signal),
      }),
      planRollback: (request, { signal }) => this.#planRollback(request, signal),
      rollbackStack: async (request, { signal }) => ({ outcome: await this.#rollBack(request, signal) }),
      stopStack: (request, { signal }) => this.#apply('stop', request, signal),
      startStack: (request, { signal }) => this.#apply('start', request, signal),
      restartStack: (request, { signal }) => this.#apply('restart', request, signal),
    });
  }

  /** Stops, starts or restarts services of a stack. */
  async #apply(verb: Verb, request: StackServicesRequest, signal: AbortSignal): Promise<StackServicesResponse> {
    const { store, permitsOf, readBarrier, checkRestart } = this.#deps;
    await readBarrier(signal);
    const permittedPlan = (tx: ReadTransaction) => {
      const permits = permitsOf(tx, request.user, request.stack);
      const plan = planVerb(tx, verb, request);
      // Stopping, starting and restarting have no permission of their own: they need the right to remove the service.
      for (const { id } of plan.services) permits?.removal(id);
      return plan;
    };
    if (verb === 'restart') await checkRestart?.(store.view(permittedPlan).services, signal);
    const response = create(StackServicesResponseSchema);
    await store.batch((batch) => {
      const { services, rolling, notes } = batch.update(permittedPlan);
      for (const service of services) {
        batch.update((tx) =>
          rolling.includes(service) ? replaceTasks(tx, this.#deps, service) : tx.update('service', service),
        );
      }
      response.serviceIds = services.map(({ id }) => id);
      response.notes = [...notes];
    });
    return response;
  }

  async #plan(desired: DesiredStack, signal: AbortSignal): Promise<StackPlan> {
    const { store, clock, permitsOf } = this.#deps;
    for (const { object } of desired.declared.items) {
      if (object.case !== 'secret') continue;
      const isNew = store.view((tx) => tx.find('secret', by.name(object.value.annotations?.name ?? ''))).length === 0;
      if (isNew) await checkSecretDriver(this.#deps, object.value, signal);
    }
    const rehearse: Rehearse = (swarm, successorOf) => this.#deps.rehearse(swarm, successorOf, signal);
    const swarm = store.save();
    const pace = new Pace(clock, signal);
    const plan = await planStack(swarm, desired, { rehearse, permitsOf, pace });
    if (pace.isDue(LONG_STEP)) await pace.rest();
    return { ...plan, basis: basisOf(desired.stack, swarm) };
  }

  async #deploy(request: DeployStackRequest & DesiredStack, signal: AbortSignal): Promise<IntakeResult> {
    const { store, readBarrier, permitsOf, around } = this.#deps;
    checkOrder(request.order);
    if (request.adoption !== undefined && request.declared.previewMs !== 0)
      throw invalid('adoption: a preview cannot adopt a Compose project');
    await readBarrier(signal);
    if (request.adoption !== undefined && store.view((tx) => permitsOf(tx, request.user, request.stack)) !== undefined)
      throw new SwarmError(Code.PERMISSION_DENIED, 'adopting a Compose project needs the role admin');
    const knownAnswer = () => store.view((tx) => this.#intake.knownAnswer(tx, request));
    const answerBeforePlan = knownAnswer();
    if (answerBeforePlan !== undefined) return answerBeforePlan;
    const plan = await this.#plan(request, signal);
    signal.throwIfAborted();
    // The plan may be refused only because the stack changed during planning. If it has changed, answer `outdated` or
    // `busy` instead of the refusal, so that the client plans again.
    const answerAfterPlan = knownAnswer();
    if (answerAfterPlan !== undefined) return answerAfterPlan;
    const refusal = refusalOf(plan);
    if (refusal !== undefined) throw refusal;
    const losses = lossesOfPlan(plan);
    checkLossesNamed(losses, request.order?.lose ?? []);
    const order = request.order && { ...request.order, lose: lossIds(losses) };
    // The basis ties the write to the state whose losses were checked.
    const deploy = () => this.#intake.deploy({ ...request, order, basis: plan.basis }, signal);
    return around?.(request, deploy, signal) ?? deploy();
  }

  async #rollBack(request: RollbackStackRequest, signal: AbortSignal): Promise<IntakeResult> {
    checkOrder(request.order);
    const { losses, basis } = await this.#planRollback(request, signal);
    const known = this.#deps.store.view((tx) => this.#intake.knownAnswer(tx, { ...request, takeOver: true }));
    if (known !== undefined) return known;
    checkLossesNamed(losses, request.order?.lose ?? []);
    return this.#intake.rollBack({ ...request, basis }, signal);
  }

  async #planRollback(request: RollbackStackRequest, signal: AbortSignal): Promise<RollbackPlan> {
    const { store, permitsOf, readBarrier, lossesOnNodes } = this.#deps;
    await readBarrier(signal);
    const rehearse: Rehearse = (swarm, successorOf) => this.#deps.rehearse(swarm, successorOf, signal);
    const plan = await planRollback(store.save(), request, { rehearse, permitsOf }, signal);
    if (plan.obstacle !== '' || lossesOnNodes === undefined) return plan;
    const losses = await lossesOnNodes(request.stack, String(request.revision), signal);
    return { ...plan, risks: [...plan.risks, ...losses.map(({ text }) => text)], losses: [...plan.losses, ...losses] };
  }
}

/**
 * Joins the messages of a streamed request into one: the fields of the first message, with the items of all messages.
 */
async function joinMessages<T extends { readonly declared?: DeclaredStack | undefined }>(
  requests: AsyncIterable<T>,
): Promise<T & { readonly declared: DeclaredStack }> {
  let first: T | undefined;
  const items: StackItem[] = [];
  let bytes = 0;
  for await (const request of requests) {
    first ??= request;
    if (request.declared === undefined) continue;
    bytes += encodedLength(DeclaredStackSchema, request.declared);
    if (bytes > STACK_BYTES_MAX) {
      const text = `the services, secrets and configs of a stack may have ${STACK_BYTES_MAX / 2 ** 20} MiB: split it`;
      throw invalid(text);
    }
    for (const item of request.declared.items) items.push(item);
  }
  if (first?.declared === undefined) throw invalid('declared: must be in the first message');
  return { ...first, declared: { ...first.declared, items } };
}

function checkOrder(order: DeploymentOrder | undefined): void {
  if (!/^[a-z0-9]{1,64}$/.test(order?.id ?? '')) {
    throw invalid('order.id: must be 1 to 64 lowercase letters and digits');
  }
  for (const field of ['snapshots', 'lose'] as const) {
    if (JSON.stringify(order?.[field] ?? {}).length <= ORDER_LIST_MAX) continue;
    throw invalid(`order.${field}: must have at most ${ORDER_LIST_MAX} characters in all`);
  }
  for (const field of ['account', 'commit'] as const) {
    const text = order?.[field] ?? '';
    if (text.length <= ORDER_TEXT_MAX && !/\p{Cc}/u.test(text)) continue;
    throw invalid(`order.${field}: must be one line of up to ${ORDER_TEXT_MAX} characters`);
  }
}
