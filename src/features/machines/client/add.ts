import { onLatest } from '../../../api/index.js';
import { Code, errorText, isSwarmError, refusal } from '../../../base/index.js';
import { withLabels } from '../../automation/model/index.js';
import { SSH_LABEL } from '../model/index.js';
import { runDoctor } from '../../../cli/swarmctl/nouns/doctor.js';
import { setNetworkOptions } from '../../../cli/swarmctl/nouns/network-options.js';
import { isContextName, ReportedFailure } from '../../../cli/swarmctl/program.js';
import { resolveNode } from '../../../cli/swarmctl/resolve.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { UsageError } from '../../../cli/swarmctl/usage-error.js';
import { prepare, type AddFlags, type Addition, type Prepared } from './add-checks.js';
import { clockProblems, isInSwarm, machineProblems, nodeIdOf, swarmProblems } from './checks.js';
import { LIMIT_TEXT, logLimit } from './log-limit.js';
import { buildText, type Facts, type MachineTools } from './machine.js';
import { sshUrl, type SshTarget } from './ssh-target.js';
import { refuseAll, tell, waitUntilClear } from './steps.js';
import { ENGINE_CONFIG } from './survey.js';
import { isEncrypted, memberOf, viewSwarm, type SwarmView } from './swarm-view.js';

const READY_TIMEOUT_MS = 90_000;

/** Runs work with a session for a docker context. */
export type InContext = (name: string, work: (session: Session) => Promise<void>) => Promise<void>;

/** Shows a step, and takes it. */
type Step = (text: string, work: () => Promise<void>) => Promise<void>;

/** `swarmctl node add`. Each step is taken only if the machine or the swarm lacks its result. */
export async function addMachine(
  session: Session,
  { tools, inContext }: { readonly tools: MachineTools; readonly inContext: InContext },
  target: SshTarget,
  flags: AddFlags,
): Promise<void> {
  const packages = await tools.packages(flags.package);
  const swarm = flags.init === true ? undefined : await swarmOf(session, tools);
  await using machine = await tools.connect(target, session.terminal.isInputTyped, session.signal);
  const addition = { session, tools, machine, flags, packages, swarm };
  let steps = 0;
  const step: Step = async (text, work) => {
    steps++;
    await tell(session, machine, text);
    await work();
  };
  try {
    const { nodeId, context } = await bringIn(addition, step);
    const finish = async (inSwarm: Session): Promise<void> => {
      await settle({ ...addition, session: inSwarm }, nodeId, step);
      const role = swarm === undefined ? `the manager behind the docker context ${context}` : 'a node of the swarm';
      await tell(session, machine, steps === 0 ? `nothing to do: it is ${role} already` : `it is ${role}`);
      await examine(inSwarm, target);
      if (swarm === undefined) await inSwarm.note('Add the next machine with: swarmctl node add HOST --manager');
    };
    await (swarm === undefined ? inContext(context, finish) : finish(session));
  } catch (error) {
    if (steps === 0 || error instanceof ReportedFailure) throw error;
    if (session.signal.aborted) await tell(session, machine, 'interrupted: the same command goes on from here');
    throw refusal(`${errorText(error).replace(/\.$/, '')}. The same command goes on from here`);
  }
}

async function swarmOf(session: Session, tools: MachineTools): Promise<SwarmView> {
  const { context } = session.flags;
  const begin = 'to begin a swarm with this machine, add --init';
  const host = context === undefined ? undefined : await tools.contextHost(context, session.signal);
  if (context !== undefined && host === undefined) {
    throw new UsageError(`there is no docker context ${context}: "docker context ls" lists them; ${begin}`);
  }
  return viewSwarm(session, host).catch((error: unknown) => {
    if (context !== undefined || !isSwarmError(error, Code.UNAVAILABLE)) throw error;
    throw refusal(`no manager answers at ${session.flags.socket}: name the swarm with --context NAME; ${begin}`);
  });
}

/** Checks the machine, and makes it a node. With `--init`, the context exists afterwards. */
async function bringIn(addition: Addition, step: Step): Promise<{ readonly nodeId: string; readonly context: string }> {
  const { session, tools, machine, swarm } = addition;
  await tell(session, machine, 'checking the machine');
  const fromMs = session.clock.nowMs() + (swarm?.clockAheadMs ?? 0);
  const facts = await machine.look();
  const toMs = session.clock.nowMs() + (swarm?.clockAheadMs ?? 0);
  const context = session.flags.context ?? facts.hostname;
  const host = swarm === undefined ? await tools.contextHost(context, session.signal) : undefined;
  const isNew = !isInSwarm(facts);
  try {
    const { prepared, problems = [] } = isNew ? await prepare(addition, facts) : {};
    const all = [
      ...(isNew ? machineProblems(facts) : []),
      ...swarmProblems(facts, swarm?.nodeIds),
      ...(isNew ? clockProblems(facts, { name: swarm ? 'the manager' : 'this computer', fromMs, toMs }) : []),
      ...(swarm === undefined ? contextProblems(addition, context, host) : []),
      ...problems,
    ];
    await refuseAll(
      session,
      all.map((problem) => `${machine.target.text}: ${problem}`),
    );
    if (prepared !== undefined) await setUp(addition, facts, prepared, step);
    const nodeId = prepared === undefined ? nodeIdOf(facts) : await enter(addition, prepared, step);
    if (swarm === undefined && host === undefined) {
      const url = sshUrl(machine.target);
      await step(`creating the docker context ${context}`, () => tools.createContext(context, url, session.signal));
    }
    return { nodeId: nodeId ?? '', context };
  } finally {
    if (isNew || facts.hasStaged) await machine.unstage();
  }
}

function contextProblems({ machine }: Addition, name: string, host: string | undefined): readonly string[] {
  const remedy = 'choose another name with --context NAME';
  const { user = 'USER' } = machine.target;
  const group = `a docker context needs a user who may use Docker without sudo: run "sudo usermod -aG docker ${user}" there`;
  return [
    ...(isContextName(name) && name.length > 1 ? [] : [`a docker context cannot be named ${name}: ${remedy}`]),
    ...((host ?? sshUrl(machine.target)) === sshUrl(machine.target)
      ? []
      : [`the docker context ${name} leads to ${host}: ${remedy}, or leave out --init to join that swarm`]),
    ...(machine.mayUseDocker ? [] : [group]),
  ];
}

async function setUp(
  { session, machine }: Addition,
  facts: Facts,
  { file, build }: Prepared,
  step: Step,
): Promise<void> {
  const isInstalled = facts.installed?.build === build.build;
  if (!isInstalled && facts.installed !== undefined) {
    const advice = 'if the other nodes run that build, give its package to swarmctl node upgrade afterwards';
    await tell(session, machine, `warning: ${buildText(facts.installed)} is replaced: ${advice}`);
  }
  if (!isInstalled) await step(`installing ${buildText(build)}`, () => machine.install(file));
  const limit = logLimit(facts);
  if (limit.kind === 'impossible') await tell(session, machine, `no limit was set for logs: ${limit.advice}`);
  if (limit.kind === 'write') {
    await step(`limiting logs to ${LIMIT_TEXT}, in ${ENGINE_CONFIG}`, () => machine.writeEngineConfig(limit.config));
  }
  const isSetUp = facts.docker?.swarmdVersion !== undefined;
  if (isInstalled && isSetUp && facts.runsInstalled) return;
  await step(`starting swarmd${isSetUp ? '' : '; Docker restarts once'}`, async () => {
    const keepsFlags = facts.hasSocketUnit && facts.unitProgram !== undefined;
    for (const warning of await machine.setUp(keepsFlags)) await tell(session, machine, warning);
  });
}

/** Returns the id of the node. */
async function enter(
  { machine, flags, swarm }: Addition,
  { address }: Prepared,
  step: Step,
): Promise<string | undefined> {
  // The setup brings back a node whose state was kept.
  if (!isInSwarm(await machine.look())) {
    const role = flags.manager === true ? 'manager' : 'worker';
    await (swarm === undefined
      ? step(`creating the swarm at ${address}`, () => machine.init(address))
      : step(`joining as a ${role} at ${address}`, () => machine.join(address, swarm.managers, swarm.tokens[role])));
  }
  return nodeIdOf(await machine.look());
}

/** What is left to do in the swarm. The label comes last, and so tells that all is done. */
async function settle(addition: Addition, nodeId: string, step: Step): Promise<void> {
  const { session, machine, flags, swarm } = addition;
  const { control, call } = session;
  const obstacle = await waitUntilClear(session, READY_TIMEOUT_MS, async () => {
    const member = (await control.listNodes({}, call)).nodes.map(memberOf).find(({ id }) => id === nodeId);
    return member?.isReady === true && member.manager?.isReachable !== false ? undefined : 'the node is not ready';
  });
  if (obstacle !== undefined)
    throw refusal(`${machine.target.text}: ${obstacle}: see "journalctl --unit swarmd" there`);
  const { spec, managerStatus } = await resolveNode(session, nodeId);
  const label = spec?.annotations?.labels[SSH_LABEL];
  if (swarm === undefined) await encrypt(addition, label === undefined, step);
  if (label !== undefined && flags.manager === true && managerStatus === undefined) {
    await tell(session, machine, `it stays a worker; to change that, run: swarmctl node promote ${nodeId}`);
  }
  if (label !== undefined) return;
  await step(`noting how ssh reaches it, in the label ${SSH_LABEL}`, () =>
    onLatest(
      () => resolveNode(session, nodeId),
      async ({ meta, spec: present }) => {
        if (present === undefined || meta?.version === undefined) return;
        const labelled = withLabels(present, { [SSH_LABEL]: machine.target.text });
        await control.updateNode({ nodeId, nodeVersion: meta.version, spec: labelled }, call);
      },
    ),
  );
}

/** Only a new and empty swarm is changed: another may have been left in clear text on purpose. */
async function encrypt({ session, machine, flags }: Addition, isNew: boolean, step: Step): Promise<void> {
  const { control, call } = session;
  if (await isEncrypted(session)) return;
  const clear = (why: string): Promise<void> =>
    tell(session, machine, `traffic between nodes is NOT encrypted: ${why}`);
  if (flags.encrypt === false) return clear('you gave --no-encrypt');
  if (!(await machine.canEncrypt())) return clear('this kernel has no ESP; keep the nodes in a private network');
  const [{ nodes }, { services }] = [await control.listNodes({}, call), await control.listServices({}, call)];
  if (isNew && nodes.length === 1 && services.length === 0) {
    return step('encrypting the traffic between nodes', async () => {
      await setNetworkOptions(session, { networkOpt: ['encrypted'] });
    });
  }
  return clear('to change that, run: swarmctl cluster update --network-opt encrypted');
}

/** Other findings are no failure of this command: the second manager always brings one. */
async function examine(session: Session, { text }: SshTarget): Promise<void> {
  const findings = await runDoctor(session);
  if (!findings.some((finding) => finding.code === 'path-closed')) return;
  await session.note(`swarmctl: ${text} is a node, but paths between nodes are closed: open them as said above`);
  throw new ReportedFailure();
}
