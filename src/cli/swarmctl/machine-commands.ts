import { minuteText, plainNotice, warningInLine, warningNotice } from '../../api/index.js';
import { counted, errorText, oneLine, refusal } from '../../base/index.js';
import type { NetworkOptionsEvent } from '../../features/encryption/client/network-options.js';
import type { AddEvent, AddRequest } from '../../features/machines/client/add-checks.js';
import { addMachine } from '../../features/machines/client/add.js';
import { LIMIT_TEXT } from '../../features/machines/client/log-limit.js';
import {
  buildText,
  PROXY_TIMEOUT,
  type RestoredSwarm,
  type RestoreSource,
  type Workstation,
} from '../../features/machines/client/machine.js';
import { parseSshTarget } from '../../features/machines/client/ssh-target.js';
import { ChecksFailed, type MachineEvent } from '../../features/machines/client/steps.js';
import { ENGINE_CONFIG } from '../../features/machines/client/survey.js';
import { upgradeMachines, UpgradeStopped, type UpgradeEvent } from '../../features/machines/client/upgrade.js';
import { SSH_LABEL } from '../../features/machines/model/index.js';
import { confirm } from './confirm.js';
import { runDoctor } from './nouns/doctor.js';
import { networkOptionsText } from './nouns/network-options.js';
import { upgradeProxy } from './nouns/proxy.js';
import type { World } from './program.js';
import { eventText, type EventTexts } from './render/events.js';
import { Failure } from './render/report.js';
import { Session } from './session.js';
import { UsageError } from './usage-error.js';

export type AddFlags = Omit<AddRequest, 'target' | 'mayAsk' | 'context' | 'socket' | 'restore'> & {
  readonly restore?: string;
  readonly keyFile?: string;
  readonly snapshot?: string;
};

export interface UpgradeFlags {
  readonly package?: string;
  readonly yes?: boolean;
}

const ADD_ADVICE = { text: 'to add the next machine', command: 'swarmctl node add HOST --manager' };
/** Right after a restore, the other nodes have yet to return or to count as down. So it is unknown what is lost. */
const RESTORE_ADVICE = [
  { text: 'to see whether services wait for their volumes, run in a minute', command: 'swarmctl cluster doctor' },
  { text: 'if nodes were lost, to restore their volumes', command: 'swarmctl data restore --all' },
];

const CLEAR_TEXT_REASONS = {
  declined: 'you gave --no-encrypt',
  'no esp': 'this kernel has no ESP; nodes with public addresses cannot join',
  'in use': 'to change that, run: swarmctl cluster update --network-opt encrypted',
};

const WARNING_TEXTS = {
  'foreign address': ({ address }) => `no interface has ${address}, so NAT must forward that address to it`,
  replacing: ({ build }) =>
    `${buildText(build)} is replaced: if the other nodes run that build, give its package to swarmctl node upgrade afterwards`,
  'logs unlimited': ({ advice }) => `no limit was set for logs: ${advice}`,
  'not encrypted': ({ why }) => `traffic between nodes is NOT encrypted: ${CLEAR_TEXT_REASONS[why]}`,
} satisfies Partial<EventTexts<Exclude<AddEvent, NetworkOptionsEvent> | UpgradeEvent>>;

/** What stays on the screen. */
const NEWS_TEXTS = {
  ...WARNING_TEXTS,
  remark: ({ text }) => text,
  'peer failed': ({ name, error }) => `${name} cannot help with the test: ${errorText(error)}`,
  'peers without ssh': ({ count }) =>
    `UDP and the return path are tested only after the join for ${count} of the nodes, for lack of ssh`,
  'limiting logs': () => `limiting logs to ${LIMIT_TEXT}, in ${ENGINE_CONFIG}`,
  encrypting: () => 'encrypting the traffic between nodes',
  'stays worker': ({ nodeId }) => `it stays a worker; to change that, run: swarmctl node promote ${nodeId}`,
  restored: ({ restored }) => restoredText(restored),
  'removing manager': ({ name }) => `removing the lost manager ${name} from the swarm`,
  interrupted: () => 'interrupted: the same command resumes from here',
  stock: () => 'skipped: it runs stock Docker',
} satisfies Partial<EventTexts<Exclude<AddEvent, NetworkOptionsEvent> | UpgradeEvent>>;

const MACHINE_TEXTS: EventTexts<MachineEvent> & typeof NEWS_TEXTS = {
  ...NEWS_TEXTS,
  checking: () => 'checking the machine',
  copying: ({ file }) => `copying ${file.name} to a temporary folder`,
};

const ADD_TEXTS: EventTexts<Exclude<AddEvent, NetworkOptionsEvent>> = {
  ...MACHINE_TEXTS,
  'testing ports': ({ address }) => `testing the swarm's ports at ${address}`,
  installing: ({ build }) => `installing ${buildText(build)}`,
  starting: ({ restartsDocker }) => `starting swarmd${restartsDocker ? '; Docker restarts once' : ''}`,
  'creating swarm': ({ address }) => `creating the swarm at ${address}`,
  joining: ({ role, address }) => `joining as a ${role} at ${address}`,
  'creating context': ({ context }) => `creating the docker context ${context}`,
  labelling: () => `recording its ssh address in the label ${SSH_LABEL}`,
  'reading backup': () => 'reading the backup of the swarm',
  restoring: () => 'restoring the state of the swarm and its built images',
  unlocking: () => 'unlocking it with the key from the backup; to see that key, run: docker swarm unlock-key',
};

const UPGRADE_TEXTS: EventTexts<UpgradeEvent> = {
  ...MACHINE_TEXTS,
  installing: ({ build, over }) => `installing ${buildText(build)} over ${over ?? 'what it has'}`,
  restarting: () => 'restarting swarmd; its containers keep running',
  unlocking: () => 'unlocking it',
  done: ({ build, isChanged }) => `${isChanged ? 'back with' : 'up to date with'} ${buildText(build)}`,
};

export async function add(first: Session, world: World, host: string, flags: AddFlags): Promise<void> {
  const target = parseSshTarget(host);
  if (flags.encrypt === false && flags.init !== true && flags.restore === undefined) {
    throw new UsageError('--no-encrypt: needs --init or --restore, because it is a setting of the whole swarm');
  }
  const restore = await restoreSourceOf(world, flags);
  const init = flags.init === true || restore !== undefined;
  const { terminal, clock, signal, environment } = first;
  using channels = new DisposableStack();
  let session = first;
  const openContext = async (context: string): Promise<Session> => {
    // ssh may ask for a passphrase, which a redrawn step would erase.
    await first.report.step({ label: host, state: 'done', detail: 'the swarm runs', isMinor: true });
    const channel = channels.adopt(await world.dialContext(context), (open) => open.close());
    return (session = new Session({ ...first.flags, context }, channel, terminal, clock, signal, environment));
  };
  const report = async (event: AddEvent): Promise<void> => {
    if ('ingress' in event) return first.report.detail(await networkOptionsText(session, event));
    const text = eventText(ADD_TEXTS, event);
    await (event.kind === 'unlocking'
      ? first.report.note(`${host}: ${text}`)
      : showEvent(first, host, event.kind, text));
  };
  const request = {
    ...flags,
    init,
    restore,
    target,
    mayAsk: terminal.isInputTyped,
    context: first.flags.context,
    socket: first.flags.socket,
  };
  const deps = { workstation: await workstationIn(world), openContext, report };
  const { context, isChanged } = await addMachine(first, request, deps).catch((error: unknown) => fail(first, error));
  if (isChanged) await first.report.step({ label: host, state: 'done', detail: 'swarmd is installed, and runs' });
  await first.report.settle();
  // Other findings are no failure of this command: the second manager always brings one.
  if ((await runDoctor(session)).some(({ code }) => code === 'path-closed'))
    throw refusal(`${host} is a node, but paths between nodes are closed: open them as said above`);
  const role = init ? `the manager behind the docker context ${context}` : 'a node of the swarm';
  const result = oneLine(`${host}: ${isChanged ? `it is ${role}` : `nothing to do: it is ${role} already`}`);
  const next = [...(init ? [ADD_ADVICE] : []), ...(restore === undefined ? [] : RESTORE_ADVICE)];
  await session.report.result(result, { next });
}

/** An event is news, or else the current text of the machine's step. */
async function showEvent({ report }: Session, host: string, kind: string, text: string): Promise<void> {
  if (kind in NEWS_TEXTS) {
    // A remark is a line that `swarmd setup` has printed on the machine, so only its first word marks a warning.
    const warning = kind === 'remark' ? warningInLine(text) : undefined;
    const isWarning = warning !== undefined || kind in WARNING_TEXTS;
    return report.notices([(isWarning ? warningNotice : plainNotice)(`${host}: ${warning ?? text}`)]);
  }
  await report.detail(oneLine(`${host}: ${text}`));
  await report.step({ label: host, state: kind === 'done' ? 'done' : 'running', detail: text });
}

async function restoreSourceOf({ files }: World, flags: AddFlags): Promise<RestoreSource | undefined> {
  const { restore: file, keyFile, snapshot, encrypt } = flags;
  if (file === undefined) {
    if ((keyFile ?? snapshot) !== undefined) throw new UsageError('--key-file and --snapshot: need --restore');
    return undefined;
  }
  for (const path of keyFile === undefined ? [file] : [file, keyFile]) {
    if (!(await files.disk.exists(files.absolute(path)))) throw new UsageError(`cannot read ${path}: no such file`);
  }
  return { file, keyFile, snapshot, encrypt };
}

function restoredText({ isKept, createdMs, images, missingImages, flags }: RestoredSwarm): string {
  const state = isKept ? 'it keeps the state that it has of this swarm' : `the swarm is as of ${minuteText(createdMs)}`;
  return [
    `${state}, with ${counted(images.length, 'built image')}`,
    ...(isKept || flags.length === 0 ? [] : [`its managers had ${flags.join(' ')}`]),
    ...(missingImages.length === 0 ? [] : [`the backup lacks ${missingImages.join(', ')}: deploy again to build them`]),
  ].join('; ');
}

export async function upgrade(
  session: Session,
  world: World,
  hosts: readonly string[],
  flags: UpgradeFlags,
): Promise<void> {
  const targets = [...new Set(hosts)].map(parseSshTarget);
  const isConnected = session.flags.context !== undefined;
  const request = { targets, package: flags.package, mayAsk: session.terminal.isInputTyped, isConnected };
  const { checked, upgraded, doctor, hasProxyFailed } = await upgradeMachines(session, request, {
    workstation: await workstationIn(world),
    report: (event) => {
      const text = eventText<UpgradeEvent>(UPGRADE_TEXTS, event);
      // ssh may ask about the next machine's key, which a redrawn step would erase.
      if (event.kind === 'checking') return session.report.detail(oneLine(`${event.host}: ${text}`));
      return showEvent(session, event.host, event.kind, text);
    },
    confirmPause: (managers) => confirmPause(session, managers, flags),
  }).catch((error: unknown) => fail(session, error));
  if (doctor !== undefined) await session.print(session.hinted(doctor));
  else if (checked > 0 && isConnected) {
    await upgradeProxy(session, { timeout: PROXY_TIMEOUT });
    await runDoctor(session);
  }
  await session.report.result(
    upgraded === 0 ? 'Nothing to do for swarmd.' : `Upgraded ${upgraded} of ${targets.length}.`,
  );
  if (hasProxyFailed)
    throw refusal('the machines are up to date, but the proxy is not: see swarmctl service ps swarm-proxy');
}

async function confirmPause(session: Session, managers: number, flags: UpgradeFlags): Promise<void> {
  if (flags.yes === true) return;
  await session.report.note(
    `With ${managers === 1 ? 'one manager' : 'two managers'}, the swarm accepts no changes and replaces no tasks until the restarted one is back. Tasks keep running.`,
  );
  await confirm(session, 'Upgrade anyway?');
}

/** Words the errors that take several lines. */
function fail({ signal }: Session, error: unknown): never {
  if (error instanceof ChecksFailed && error.problems.length > 1)
    throw new Failure(`nothing was changed, for ${error.problems.length} reasons:`, {
      standing: error.problems.map((one) => `- ${one}`),
    });
  if (!(error instanceof UpgradeStopped)) throw error;
  throw new Failure(`the upgrade has stopped: ${signal.aborted ? 'interrupted' : error.message}`, {
    standing: [
      ...(error.untouched.length === 0 ? [] : [`not touched: ${error.untouched.join(' ')}`]),
      `to see why: journalctl --unit swarmd, on ${error.host}`,
      'to continue: run the same command again',
    ],
    next: { text: 'to go back', command: error.rollbackCommand },
  });
}

function workstationIn(world: World): Promise<Workstation> {
  return world.openMachines?.() ?? Promise.reject(new Error('there is no ssh command here'));
}
