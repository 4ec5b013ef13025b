import {
  create,
  ENCRYPTED_OPTION,
  NetworkOptionsChangeSchema,
  onLatest,
  withLabels,
  type Node,
} from '../../../api/index.js';
import { Code, errorText, isSwarmError, refusal } from '../../../base/index.js';
import { ArgumentError, type Connection, type Report } from '../../connection.js';
import { otherManagerRemedy } from '../../manager-address.js';
import { changeNetworkOptions } from '../../encryption/client/network-options.js';
import { SSH_LABEL } from '../model/index.js';
import {
  prepare,
  type AddContext,
  type AddEvent,
  type AddRequest,
  type Prepared,
  type TakeStep,
} from './add-checks.js';
import { clockProblems, isInSwarm, machineProblems, nodeIdOf, swarmProblems } from './checks.js';
import { logLimit } from './log-limit.js';
import type { Facts, RestoredSwarm, Workstation } from './machine.js';
import { removeFormerManagers, restoreSwarm, startRestored } from './restore-swarm.js';
import { isContextName, sshUrl } from './ssh-target.js';
import { ChecksFailed, waitUntilClear } from './steps.js';
import { isEncrypted, summaryOf, viewSwarm, type SwarmView } from './swarm-view.js';

const READY_TIMEOUT_MS = 90_000;

interface AddDeps {
  readonly workstation: Workstation;
  /** Connects to the new swarm. The caller closes that connection. */
  readonly openContext: (name: string) => Promise<Connection>;
  readonly report: Report<AddEvent>;
}

/** Makes a machine a node. Steps that are already done are skipped, so a repeated command resumes. */
export async function addMachine(
  connection: Connection,
  request: AddRequest,
  { workstation, openContext, report }: AddDeps,
): Promise<{ readonly context: string; readonly isChanged: boolean }> {
  const packages = await workstation.packages(request.package);
  const swarm = request.init === true ? undefined : await swarmOf(connection, workstation, request);
  await using machine = await workstation.connect(request.target, request.mayAsk, connection.signal);
  const adding = { connection, workstation, machine, request, report, packages, swarm };
  let isChanged = false;
  const step: TakeStep = async (event, work) => {
    isChanged = true;
    await report(event);
    return work();
  };
  try {
    const { nodeId, context, restored } = await provision(adding, step);
    const joined = { ...adding, connection: swarm ? connection : await openContext(context) };
    if (restored !== undefined) await removeFormerManagers(joined, restored, step);
    await configure(joined, nodeId, step);
    return { context, isChanged };
  } catch (error) {
    if (!isChanged) throw error;
    if (connection.signal.aborted) await report({ kind: 'interrupted' });
    throw refusal(`${errorText(error).replace(/\.$/, '')}. The same command resumes from here`);
  }
}

async function swarmOf(
  connection: Connection,
  workstation: Workstation,
  { context, socket }: AddRequest,
): Promise<SwarmView> {
  const begin = 'to initialize a swarm with this machine, add --init';
  const host = context === undefined ? undefined : await workstation.contextHost(context, connection.signal);
  if (context !== undefined && host === undefined) {
    throw new ArgumentError(`there is no docker context ${context}: "docker context ls" lists them; ${begin}`);
  }
  return viewSwarm(connection, host).catch(async (error: unknown) => {
    if (context !== undefined || !isSwarmError(error, Code.UNAVAILABLE)) throw error;
    const contexts = await workstation.contexts(connection.signal).catch(() => []);
    throw refusal(`no manager answers at ${socket}: ${otherManagerRemedy(contexts)}; ${begin}`);
  });
}

/** Checks the machine, and makes it a node. With `--init`, the context exists afterwards. */
async function provision(
  adding: AddContext,
  step: TakeStep,
): Promise<{ readonly nodeId: string; readonly context: string; readonly restored: RestoredSwarm | undefined }> {
  const { connection, workstation, machine, swarm } = adding;
  await adding.report({ kind: 'checking' });
  const fromMs = connection.clock.nowMs() + (swarm?.clockAheadMs ?? 0);
  const facts = await machine.gatherFacts();
  const toMs = connection.clock.nowMs() + (swarm?.clockAheadMs ?? 0);
  const context = adding.request.context ?? facts.hostname;
  const host = swarm === undefined ? await workstation.contextHost(context, connection.signal) : undefined;
  const isNew = !isInSwarm(facts);
  try {
    const { prepared, problems = [] } = isNew ? await prepare(adding, facts) : {};
    const all = [
      ...(isNew ? machineProblems(facts) : []),
      ...(isLeftToRestore(adding, facts) ? [] : swarmProblems(facts, swarm?.nodeIds)),
      ...(isNew ? clockProblems(facts, { name: swarm ? 'the manager' : 'this computer', fromMs, toMs }) : []),
      ...(swarm === undefined ? contextProblems(adding, context, host) : []),
      ...problems,
      ...[swarm === undefined && host === undefined ? await machine.contextObstacle() : undefined].filter(
        (one) => one !== undefined,
      ),
    ];
    if (all.length > 0) throw new ChecksFailed(all.map((problem) => `${machine.target.text}: ${problem}`));
    if (prepared !== undefined) await install(adding, facts, prepared, step);
    const restored = await restoreSwarm(adding, facts, prepared?.address, step);
    if (prepared !== undefined) await setUp(adding, facts, { ...prepared, restored }, step);
    if (restored !== undefined) await startRestored(adding, restored, step);
    const nodeId = prepared === undefined ? nodeIdOf(facts) : await enterSwarm(adding, prepared, step);
    if (swarm === undefined && host === undefined) {
      const url = sshUrl(machine.target);
      await step({ kind: 'creating context', context }, () =>
        workstation.createContext(context, url, connection.signal),
      );
    }
    return { nodeId: nodeId ?? '', context, restored };
  } finally {
    if (isNew || facts.hasStaged) await machine.unstage();
  }
}

/**
 * Whether the machine looks as an interrupted restore leaves it. The restore then checks its state, because only the
 * backup can tell whether that belongs to the same swarm.
 */
function isLeftToRestore({ request }: AddContext, facts: Facts): boolean {
  return request.restore !== undefined && (!isInSwarm(facts) || facts.docker?.state === 'locked');
}

function contextProblems({ machine, request }: AddContext, name: string, host: string | undefined): readonly string[] {
  const remedy = 'choose another name with --context NAME';
  const orJoin = request.restore === undefined ? ', or leave out --init to join that swarm' : '';
  const { user = 'USER' } = machine.target;
  const group = `a docker context needs a user who may use Docker without sudo: run "sudo usermod -aG docker ${user}" there`;
  return [
    ...(isContextName(name) && name.length > 1 ? [] : [`a docker context cannot be named ${name}: ${remedy}`]),
    ...((host ?? sshUrl(machine.target)) === sshUrl(machine.target)
      ? []
      : [`the docker context ${name} points to ${host}: ${remedy}${orJoin}`]),
    ...(machine.mayUseDocker ? [] : [group]),
  ];
}

async function install(
  { machine, report }: AddContext,
  facts: Facts,
  { file, build }: Prepared,
  step: TakeStep,
): Promise<void> {
  const isInstalled = facts.installed?.build === build.build;
  if (!isInstalled && facts.installed !== undefined) await report({ kind: 'replacing', build: facts.installed });
  if (!isInstalled) await step({ kind: 'installing', build }, () => machine.install(file, report));
  const limit = logLimit(facts);
  if (limit.kind === 'impossible') await report({ kind: 'logs unlimited', advice: limit.advice });
  if (limit.kind === 'write') await step({ kind: 'limiting logs' }, () => machine.writeEngineConfig(limit.config));
}

async function setUp(
  { machine, report }: AddContext,
  facts: Facts,
  { build, restored }: Prepared & { readonly restored: RestoredSwarm | undefined },
  step: TakeStep,
): Promise<void> {
  const isSetUp = facts.docker?.swarmdVersion !== undefined;
  const runsBuild = isSetUp && facts.installed?.build === build.build && facts.runsInstalled;
  // After a restore swarmd must restart, because it reads its state only at startup.
  if (runsBuild && restored === undefined) return;
  await step({ kind: 'starting', restartsDocker: !isSetUp }, async () => {
    const keepsFlags = facts.hasSocketUnit && facts.unitProgram !== undefined;
    for (const text of await machine.setUp(keepsFlags, restored?.flags)) await report({ kind: 'remark', text });
  });
}

/** Creates or joins the swarm. Returns the id of the node. */
async function enterSwarm(
  { machine, request, swarm }: AddContext,
  { address }: Prepared,
  step: TakeStep,
): Promise<string | undefined> {
  // If the machine has kept its state, the setup has already brought its node back.
  if (!isInSwarm(await machine.gatherFacts())) {
    const role = request.manager === true ? 'manager' : 'worker';
    await (swarm === undefined
      ? step({ kind: 'creating swarm', address }, () =>
          machine.init(address, request.encrypt === false ? false : undefined),
        )
      : step({ kind: 'joining', address, role }, () => machine.join(address, swarm.managers, swarm.tokens[role])));
  }
  return nodeIdOf(await machine.gatherFacts());
}

/** Waits for the node, and makes the remaining changes in the swarm. The label is set last, and marks completion. */
async function configure(adding: AddContext, nodeId: string, step: TakeStep): Promise<void> {
  const { connection, machine, request, swarm } = adding;
  const { control, call } = connection;
  const obstacle = await waitUntilClear(connection, READY_TIMEOUT_MS, async () => {
    const node = (await control.listNodes({}, call)).nodes.map(summaryOf).find(({ id }) => id === nodeId);
    return node?.isReady === true && node.manager?.isReachable !== false ? undefined : 'the node is not ready';
  });
  if (obstacle !== undefined)
    throw refusal(`${machine.target.text}: ${obstacle}: see "journalctl --unit swarmd" there`);
  const read = async (): Promise<Partial<Node>> => (await control.getNode({ nodeId }, call)).node ?? {};
  const { spec, managerStatus } = await read();
  const label = spec?.annotations?.labels[SSH_LABEL];
  if (swarm === undefined && request.restore === undefined) await encrypt(adding, label === undefined, step);
  if (label !== undefined && request.manager === true && managerStatus === undefined) {
    await adding.report({ kind: 'stays worker', nodeId });
  }
  if (label !== undefined) return;
  await step({ kind: 'labelling' }, () =>
    onLatest(read, async ({ meta, spec: current }) => {
      if (current === undefined || meta?.version === undefined) return;
      const labelled = withLabels(current, { [SSH_LABEL]: machine.target.text });
      await control.updateNode({ nodeId, nodeVersion: meta.version, spec: labelled }, call);
    }),
  );
}

/**
 * A swarm at a public address is encrypted from its creation. This turns encryption on at a private one, but only in a
 * new and empty swarm: another may have been left unencrypted on purpose.
 */
async function encrypt(
  { connection, machine, request, report }: AddContext,
  isNew: boolean,
  step: TakeStep,
): Promise<void> {
  const { control, call } = connection;
  if (await isEncrypted(connection)) return;
  if (request.encrypt === false) return report({ kind: 'not encrypted', why: 'declined' });
  if (!(await machine.canEncrypt())) return report({ kind: 'not encrypted', why: 'no esp' });
  const { nodes } = await control.listNodes({}, call);
  const { services } = await control.listServices({}, call);
  if (!isNew || nodes.length !== 1 || services.length > 0) return report({ kind: 'not encrypted', why: 'in use' });
  const change = create(NetworkOptionsChangeSchema, { set: { [ENCRYPTED_OPTION]: '' } });
  await step({ kind: 'encrypting' }, () => changeNetworkOptions(connection, change, report));
}
