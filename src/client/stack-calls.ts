import { create, DeclaredStackSchema, Deployment_State, noticeLine, shownNodeName } from '../api/index.js';
import { aftermathText } from './text/aftermath.js';
import { oneLine, printable, type Clock } from '../base/index.js';
import { readyProject, type Review } from '../features/compose/client/deploy-project.js';
import { openToolchain } from '../features/compose/client/toolchain.js';
import { Connection } from '../features/connection.js';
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
import { withHeldPorts } from '../features/deployments/client/held-ports.js';
import { newOrder } from '../features/deployments/client/submit.js';
import { readStack, rollbackTarget } from '../features/deployments/manager/index.js';
import { readFindings } from '../features/findings/manager/index.js';
import { DEFAULT_SOCKET, swarmctlFor, withContextFlag, type ManagerAddress } from '../features/manager-address.js';
import { refuseTooOldManager } from '../features/manager-release.js';
import { deployTools } from '../platform/client/deploy-tools.js';
import { readFileUpTo } from '../platform/storage/user-paths.js';
import type { RpcChannel } from '../rpc/index.js';
import type { SignalOptions } from './objects/calls.js';
import { checkOptions } from './options.js';
import { readStackFile } from './stack-file/read-stack-file.js';
import { composeNotes } from './text/compose-notes.js';
import { conflictNotes } from './text/conflicts.js';
import { submitNotes, type NoteWriter } from './text/submit-notes.js';
import { transferLines, type PushWriter } from './text/transfers.js';
import {
  ClientError,
  type ChangeOptions,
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

/** The client's calls of stacks. Each call has its own instance, with its own signal. */
export class StackCalls {
  readonly #machine = { ...deployTools(), environment: process.env, readFile: readFileUpTo, readInput };
  readonly #connection: Connection;
  readonly #manager: ManagerAddress;
  readonly #writer: NoteWriter & PushWriter;

  constructor(channel: RpcChannel, deps: ConnectOptions & { readonly clock: Clock; readonly signal: AbortSignal }) {
    const { clock, socket = DEFAULT_SOCKET, context, signal, onNote = () => undefined } = deps;
    this.#connection = new Connection(channel, clock, signal);
    this.#manager = { socket, context };
    const note = async (text: string): Promise<void> => onNote(withContextFlag(text, this.#manager).trimEnd());
    this.#writer = {
      clock,
      note,
      notice: (notice) => note(noticeLine(notice)),
      command: swarmctlFor(this.#manager),
      byteProgress: (what) => transferLines(clock, what, note),
      nodeNames: async () => {
        const { nodes } = await this.#connection.control.listNodes({}, this.#connection.call);
        return new Map(nodes.map((node) => [node.id, shownNodeName(node) || node.id]));
      },
    };
  }

  check(): Promise<unknown> {
    return this.#run((connection) =>
      Promise.all([connection.health.check({}, connection.call), refuseTooOldManager(connection)]),
    );
  }

  plan(source: StackSource, options: SignalOptions = {}): Promise<Plan> {
    return this.#run(async () => {
      checkOptions('options', options);
      checkOptions('source', source);
      let plan: Plan | undefined;
      const review: Review = async (planned, messages, view) => {
        plan = planOf(planned, messages, view);
        return [];
      };
      await this.#translate(source, review);
      return plan as Plan;
    });
  }

  deploy(source: StackSource, options: DeployOptions = {}): Promise<Deployment> {
    return this.#run(async (connection) => {
      checkOptions('source', source);
      checkOptions('deploy', options);
      const { stack } = source;
      const how = { stack, takeOver: options.takeOver === true, asks: options.confirm !== undefined };
      const following = await this.#translate(
        source,
        (planned, messages, view) => this.#agree(planOf(planned, messages, view), options),
        (ready) =>
          submitDeployment(
            connection,
            { ...ready, ...how, timeoutMs: options.timeoutMs },
            submitNotes(this.#writer, stack),
          ),
      );
      return this.#follow(following as Following, options);
    });
  }

  follow(stack: string, options: FollowOptions = {}): Promise<Deployment> {
    return this.#run(async (connection) => {
      checkOptions('follow', options);
      const last = (await readDeployments(connection, stack)).at(-1);
      if (last === undefined) throw new ClientError('not-found', `stack ${stack} has no recorded deployment`);
      return this.#follow(followingRecord(connection, last, options.timeoutMs), options);
    });
  }

  rollBack(stack: string, options: RollbackOptions = {}): Promise<Deployment> {
    return this.#run(async (connection) => {
      checkOptions('rollBack', options);
      const { prune = false, timeoutMs } = options;
      const { number: revision } = rollbackTarget(await readStack(connection, stack), options.revision);
      const agree = (planned: PlannedRollback) => this.#agree(rollbackPlanOf(planned, prune), options);
      const submission = { stack, revision, prune, agree, order: await newOrder(connection, this.#machine) };
      const deployment = await submitRollback(connection, submission, submitNotes(this.#writer, stack));
      return this.#follow(followingRecord(connection, deployment, timeoutMs), options);
    });
  }

  findings(options: SignalOptions = {}): Promise<readonly Finding[]> {
    return this.#run(async ({ operator, call }) => {
      checkOptions('options', options);
      const findings = await readFindings(operator, call, true);
      if (findings !== undefined) return findings.map(findingOf);
      throw new ClientError('refused', `this manager runs stock Docker, which keeps no findings: ask one with swarmd`);
    });
  }

  async #run<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    const { signal } = this.#connection;
    try {
      signal.throwIfAborted();
      return await work(this.#connection);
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
    const connection = this.#connection;
    const machine = this.#machine;
    const { stack, prune = false } = source;
    if (!stack) throw new ClientError('refused', 'stack: give the name of the stack');
    if ('stackFiles' in source) {
      if ('previewMs' in source) throw new ClientError('refused', 'previewMs: a preview needs composeFiles');
      if ('push' in source) throw new ClientError('refused', 'push: only composeFiles have builds');
      const agree = (isFirst: boolean) => this.#planFiles(source, review, isFirst);
      return submit === undefined
        ? void (await agree(true))
        : submit({ order: await newOrder(connection, machine), agree });
    }
    const { composeFiles: file = [], profiles: profile = [], envFiles: envFile = [], push = false } = source;
    const flags = { file, profile, envFile, prune, push, previewMs: source.previewMs, plan: submit === undefined };
    using toolchain = await openToolchain({
      connection,
      manager: this.#manager,
      machine,
      report: composeNotes(this.#writer),
    });
    const ready = await readyProject(toolchain, { stack, flags, review });
    return ready && (await submit?.(ready));
  }

  async #planFiles({ stack, stackFiles, prune = false }: StackFiles, review: Review, isFirst: boolean) {
    const connection = this.#connection;
    const machine = this.#machine;
    const flags = stackFiles.map((file) => `--compose-file=${file}`);
    const { items, messages } = await readStackFile(connection, { stack, flags, input: '' }, machine, this.#writer);
    const declared = create(DeclaredStackSchema, { items: [...items], prune });
    const planned = await planDeployment(connection, { stack, declared, claims: {} }, machine.files.random);
    const { plan, warnings } = await withHeldPorts(connection, planned.plan, items);
    return { planned, lose: await review(plan, [...messages, ...warnings], {}, isFirst) };
  }

  async #agree(plan: Plan, { confirm = () => true, lose = [] }: ChangeOptions): Promise<readonly string[]> {
    for (const warning of plan.warnings) await this.#writer.note(printable(warning));
    if (!(await confirm(plan))) throw new ClientError('declined', 'the plan was declined, so no service was changed');
    return lose;
  }

  async #follow(following: Following, { onProgress, detach = false }: ChangeOptions): Promise<Deployment> {
    const connection = this.#connection;
    let seen = deploymentOf(following.deployment);
    let told = '';
    if (detach) return seen;
    const ended = await followDeployment(connection, following, ({ deployment }) => {
      seen = deploymentOf(deployment);
      const text = JSON.stringify(seen);
      if (text !== told) onProgress?.(seen);
      told = text;
    }).catch((error: unknown) => {
      throw clientErrorOf(error, seen);
    });
    const conflicts = await conflictNotes(connection, seen.stack);
    for (const notice of conflicts) await this.#writer.note(oneLine(noticeLine(notice)));
    if (ended.state === Deployment_State.SUCCEEDED) return seen;
    if (ended.state === Deployment_State.OVERTAKEN) throw new ClientError('overtaken', ended.reason, seen);
    const { failedTasks, aftermath } = await examineFailure(connection, ended, following.deadlineMs);
    const logs = failedTasks.flatMap(({ service, lastLines }) => lastLines.map((line) => `${service} | ${line}`));
    const lines = [ended.reason, ...logs, ...[aftermathText(ended.stack, aftermath) ?? []].flat()];
    throw new ClientError('failed', lines.map(printable).join('\n'), seen);
  }
}

function readInput(): never {
  throw new ClientError('refused', 'the client does not read standard input: name a file');
}
