import { create, DeclaredStackSchema, Deployment_State, STOCK_OR_OLDER } from '../api/index.js';
import { errorText, isSwarmError, Code, LinkedController, NEVER, printable } from '../base/index.js';
import { readyProject, type Review } from '../cli/swarmctl/compose/deploy-project.js';
import { openToolchain } from '../cli/swarmctl/compose/toolchain.js';
import { dialContext } from '../cli/swarmctl/dial-context.js';
import { tellLeftDatabases } from '../cli/swarmctl/left-databases.js';
import { deployWorld } from '../cli/swarmctl/process-deploy.js';
import { readFileUpTo } from '../cli/swarmctl/process-terminal.js';
import { Session } from '../cli/swarmctl/session.js';
import { conflictNotes } from '../cli/swarmctl/stack/conflicts.js';
import { readStackFile } from '../cli/swarmctl/stack/read-stack-file.js';
import { followServices } from '../cli/swarmctl/stack/rollback.js';
import { newOrder, submitNotes } from '../cli/swarmctl/stack/submit.js';
import type { Terminal } from '../cli/swarmctl/terminal.js';
import {
  examineFailure,
  followDeployment,
  followingRecord,
  planDeployment,
  readDeployments,
  submitDeployment,
  submitRollback,
  type Following,
  type PlannedRollback,
  type Submission,
} from '../features/deployments/client/index.js';
import { readStack, rollbackTarget } from '../features/deployments/manager/index.js';
import { readFindings } from '../features/findings/manager/index.js';
import { SystemClock } from '../platform/clock.js';
import { dialControlSocket } from '../platform/rpc/index.js';
import type { RpcChannel } from '../rpc/index.js';
import { checkOptions } from './options.js';
import {
  ClientError,
  type ChangeOptions,
  type Client,
  type ConnectOptions,
  type Deployment,
  type DeployOptions,
  type Finding,
  type FollowOptions,
  type Plan,
  type RollbackOptions,
  type StackFiles,
  type StackSource,
} from './types.js';
import { clientErrorOf, deploymentOf, findingOf, planOf, rollbackPlanOf } from './values.js';

type Ready = Pick<Submission, 'order' | 'agree'>;

/** Connects the clients of features with the translator of Compose projects, which works on a session of swarmctl. */
export class SwarmClient implements Client {
  readonly #world = deployWorld();
  readonly #life: LinkedController;
  readonly #channel: RpcChannel;
  readonly #session: Session;

  constructor({
    socket,
    context,
    signal = NEVER,
    onNote = () => undefined,
  }: ConnectOptions & { readonly socket: string }) {
    const clock = new SystemClock();
    this.#life = new LinkedController(signal);
    this.#channel =
      context === undefined ? dialControlSocket(socket, { clock }) : dialContext(context, process.env, clock, onNote);
    const flags = { socket, context, resolve: true, json: false };
    this.#session = new Session(flags, this.#channel, notingTerminal(onNote), clock, this.#life.signal, process.env);
  }

  check(): Promise<unknown> {
    return this.#run((session) => session.health.check({}, session.call));
  }

  plan(source: StackSource): Promise<Plan> {
    return this.#run(async () => {
      checkOptions('source', source);
      let plan: Plan | undefined;
      const review: Review = async (planned, messages, view) => void (plan = planOf(planned, messages, view));
      await this.#translate(source, review);
      return plan as Plan;
    });
  }

  deploy(source: StackSource, options: DeployOptions = {}): Promise<Deployment> {
    return this.#run(async (session) => {
      checkOptions('source', source);
      checkOptions('deploy', options);
      const { stack } = source;
      const how = { stack, takeOver: options.takeOver === true, asks: options.confirm !== undefined };
      const following = await this.#translate(
        source,
        (planned, messages, view) => this.#agree(planOf(planned, messages, view), options),
        (ready) =>
          submitDeployment(session, { ...ready, ...how, timeoutMs: options.timeoutMs }, submitNotes(session, stack)),
      );
      return this.#follow(following as Following, options);
    });
  }

  follow(stack: string, options: FollowOptions = {}): Promise<Deployment> {
    return this.#run(async (session) => {
      checkOptions('follow', options);
      const last = (await readDeployments(session, stack)).at(-1);
      if (last === undefined) throw new ClientError('not-found', `stack ${stack} has no recorded deployment`);
      return this.#follow(followingRecord(session, last, options.timeoutMs), options);
    });
  }

  rollBack(stack: string, options: RollbackOptions = {}): Promise<Deployment> {
    return this.#run(async (session) => {
      checkOptions('rollBack', options);
      const { prune = false, detach = false, timeoutMs } = options;
      const { number: revision } = rollbackTarget(await readStack(session, stack), options.revision);
      const agree = (planned: PlannedRollback) => this.#agree(rollbackPlanOf(planned, prune), options);
      const submission = { stack, revision, prune, agree, order: await newOrder(session, this.#world) };
      const { deployment, changes } = await submitRollback(session, submission, submitNotes(session, stack));
      if (deployment !== undefined) return this.#follow(followingRecord(session, deployment, timeoutMs), options);
      // An older leader keeps no record of it.
      if (!detach)
        await followServices(session, changes, timeoutMs).catch((error: unknown) => {
          throw isSwarmError(error, Code.ABORTED) ? new ClientError('failed', errorText(error)) : error;
        });
      return {
        stack,
        state: detach ? 'running' : 'succeeded',
        revision: undefined,
        previousRevision: undefined,
        services: [],
      };
    });
  }

  findings(): Promise<readonly Finding[]> {
    return this.#run(async ({ operator, call }) => {
      const findings = await readFindings(operator, call, true);
      if (findings !== undefined) return findings.map(findingOf);
      throw new ClientError('refused', `this manager runs ${STOCK_OR_OLDER}, which keeps no findings: upgrade it`);
    });
  }

  close(): void {
    this.#life.abort(new ClientError('refused', 'the client is closed'));
    this.#life[Symbol.dispose]();
    this.#channel.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #run<T>(work: (session: Session) => Promise<T>): Promise<T> {
    const { signal } = this.#life;
    try {
      signal.throwIfAborted();
      return await work(this.#session);
    } catch (error) {
      throw signal.aborted ? signal.reason : clientErrorOf(error);
    }
  }

  /** Without `submit`, it only has a plan reviewed. */
  async #translate(
    source: StackSource,
    review: Review,
    submit?: (ready: Ready) => Promise<Following>,
  ): Promise<Following | undefined> {
    const [session, world] = [this.#session, this.#world];
    const { stack, prune = false } = source;
    if (!stack) throw new ClientError('refused', 'stack: give the name of the stack');
    if ('stackFiles' in source) {
      const agree = (isFirst: boolean) => this.#planFiles(source, review, isFirst);
      return submit === undefined ? void (await agree(true)) : submit({ order: await newOrder(session, world), agree });
    }
    const { composeFiles: file = [], profiles: profile = [], envFiles: envFile = [] } = source;
    const flags = { file, profile, envFile, prune, plan: submit === undefined };
    using toolchain = await openToolchain(session, world);
    const ready = await readyProject({ ...toolchain, session }, { stack, flags, review }, world);
    return ready && (await submit?.(ready));
  }

  async #planFiles({ stack, stackFiles, prune = false }: StackFiles, review: Review, isFirst: boolean) {
    const [session, world] = [this.#session, this.#world];
    const flags = stackFiles.map((file) => `--compose-file=${file}`);
    const { items, messages } = await readStackFile(session, { stack, flags, input: '' }, world);
    const declared = create(DeclaredStackSchema, { items: [...items], prune });
    const planned = await planDeployment(session, { stack, declared, claims: {} }, world.files.random);
    await review(planned.plan, messages, {}, isFirst);
    return { planned };
  }

  async #agree(plan: Plan, { confirm = () => true }: ChangeOptions): Promise<void> {
    for (const warning of plan.warnings) await this.#session.note(printable(warning));
    if (!(await confirm(plan))) throw new ClientError('declined', 'the plan was declined, so no service was changed');
  }

  async #follow(following: Following, { onProgress, detach = false }: ChangeOptions): Promise<Deployment> {
    const session = this.#session;
    let [seen, told] = [deploymentOf(following.deployment), ''];
    if (detach) return seen;
    const ended = await followDeployment(session, following, ({ deployment }) => {
      seen = deploymentOf(deployment);
      const text = JSON.stringify(seen);
      if (text !== told) onProgress?.(seen);
      told = text;
    }).catch((error: unknown) => {
      throw clientErrorOf(error, seen);
    });
    await session.notes(await conflictNotes(session, seen.stack));
    await tellLeftDatabases(session, { stack: seen.stack });
    if (ended.state === Deployment_State.SUCCEEDED) return seen;
    if (ended.state === Deployment_State.OVERTAKEN) throw new ClientError('overtaken', ended.reason, seen);
    const { failedTasks } = await examineFailure(session, ended);
    const logs = failedTasks.flatMap(({ service, lastLines }) => lastLines.map((line) => `${service} | ${line}`));
    throw new ClientError('failed', [ended.reason, ...logs].map(printable).join('\n'), seen);
  }
}

/** Passes on what is written, and leaves the input of the process alone. */
function notingTerminal(onNote: (text: string) => void): Terminal {
  const write = async (data: string | Uint8Array): Promise<void> => onNote(Buffer.from(data).toString().trimEnd());
  const read = (): never => {
    throw new ClientError('refused', 'the client does not read standard input: name a file');
  };
  return {
    columns: undefined,
    errorColumns: undefined,
    size: undefined,
    isInputTyped: false,
    write,
    writeError: write,
    readFile: readFileUpTo,
    onResize: read,
    openInput: read,
    readInput: read,
    readHidden: read,
    readLine: read,
  };
}
