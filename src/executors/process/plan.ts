import { stat, writeFile } from 'node:fs/promises';

import type { Dependencies } from '../../agent/exec/index.js';
import { containerSpec, healthCheckOf, hostPorts, volumeMounts } from '../../agent/exec/index.js';
import { stopGraceMs, type ContainerSpec, type PortConfig, type Task, type TaskExec } from '../../api/index.js';
import { Code, readJson, SwarmError } from '../../base/index.js';
import type { Account } from '../../platform/system/accounts.js';
import { ownAccount } from '../../platform/system/own-account.js';
import { capabilitySet, ownCapabilities } from './capabilities.js';
import { checkBelowDirectory, dependencyFiles, writeDependencyFiles } from '../dependency-files.js';
import { checkKept } from '../kept-in-memory.js';
import { makeDirectories } from '../../platform/storage/make-directory.js';
import { pathExists } from '../../platform/storage/path-exists.js';
import { aboutOwnProcess } from '../../platform/system/proc.js';
import { taskEnvironment, withVariables } from './environment.js';
import { findExecutable } from './executable.js';
import { readIfExists, replaceFile } from './files.js';
import { hostAccount, hostnameOf } from './host.js';
import { launchersOf } from './launchers.js';
import { join } from 'node:path';
import type { TaskPaths } from './paths.js';
import type { ProcessHost } from './process-host.js';
import { commandScript, runScript, type RunPlan } from './run-script.js';
import { checkSupported, logDriverOf } from './support.js';
import { stopSignal } from './stop-signal.js';
import { bootId } from './system-process.js';
import { linkVolumes, volumeLinks, volumesDir } from './volume-links.js';

/** Search path for system programs. */
const SYSTEM_PATH = '/usr/bin:/bin:/usr/sbin:/sbin:/usr/local/bin';
const ROOT_DIR = '/';

/** The results of a task's preparation, stored for later runs of the agent. */
export interface TaskPlan {
  readonly ports: readonly PortConfig[];
  readonly environment: Readonly<Record<string, string>>;
  /** The boot in which the plan was made. Control groups and in-memory files do not survive a reboot. */
  readonly bootId: string;
  /** For a stop without the agent. A stored plan may lack it. */
  readonly stop?: { readonly signal: number; readonly graceMs: number };
}

/** The stored plan of a task; undefined if it was not prepared. */
export async function loadPlan(paths: TaskPaths): Promise<TaskPlan | undefined> {
  const text = await readIfExists(paths.plan);
  return text === undefined ? undefined : (readJson(text) as TaskPlan | undefined);
}

/**
 * Prepares a task for its start. Checks its settings, assigns ports, creates control groups, and writes its secrets,
 * configs and scripts. The task's directory must exist.
 */
export async function makePlan(
  task: Task,
  dependencies: Dependencies,
  host: ProcessHost,
  paths: TaskPaths,
  signal: AbortSignal,
): Promise<TaskPlan> {
  checkSupported(task);
  const container = containerSpec(task);
  const stop = { signal: stopSignal(container.stopSignal), graceMs: stopGraceMs(task) };
  const check = healthCheckOf(container.healthcheck);
  const files = dependencyFiles(container, dependencies);
  checkBelowDirectory(files);
  checkKept(files, host.directories.runtime, host.options.runtimeDir !== undefined);
  checkOomScore(container.oomScoreAdj);
  const volumes = volumeLinks(await volumeMounts(task, dependencies, signal));
  const account = await accountOf(container);
  await makeMountpoints(container);
  const dir = await directoryOf(container);
  const launchers = await resolveLaunchers(container, account);
  const ports = await host.ports.assign(hostPorts(task));
  try {
    const environment = taskEnvironment(task, container, {
      home: account?.home ?? ownAccount().homedir,
      hostname: container.hostname || hostnameOf(host.options),
      ports,
      secretsDir: container.secrets.length > 0 ? join(paths.runtime, 'secrets') : undefined,
      volumesDir: volumes.length > 0 ? volumesDir(paths.runtime) : undefined,
      configsDir: container.configs.length > 0 ? join(paths.runtime, 'configs') : undefined,
    });
    const [program = '', ...args] = [...container.command, ...container.args];
    const executable = await findExecutable(program, environment['PATH'] ?? '', dir);
    if (files.length + volumes.length > 0) await writeDependencyFiles(paths.runtime, files, account);
    await linkVolumes(paths.runtime, volumes);
    const run: RunPlan = {
      command: [executable, ...args],
      dir,
      launchers,
      environment,
      cgroupFiles: await host.cgroups.create(task.id, limitsOf(task, container)),
      oomScoreAdj: oomScoreOf(container.oomScoreAdj, ownOomScore()),
    };
    await writeScripts(paths, run, check?.command, logDriverOf(task) === 'none');
    const plan: TaskPlan = { ports, environment, bootId: bootId(), stop };
    await replaceFile(paths.plan, JSON.stringify(plan));
    return plan;
  } catch (error) {
    host.ports.release(ports);
    throw error;
  }
}

/** How to run another command beside a task that runs. */
export async function commandPlan(task: Task, plan: TaskPlan, exec: TaskExec, host: ProcessHost): Promise<RunPlan> {
  const own = containerSpec(task);
  const container = { ...own, user: exec.user || own.user, dir: exec.dir || own.dir };
  const account = await accountOf(container);
  const home = exec.user === '' || account === undefined ? [] : [`HOME=${account.home}`];
  const environment = withVariables(plan.environment, [...home, ...exec.env]);
  const dir = await directoryOf(container);
  const [program = '', ...args] = exec.command;
  return {
    command: [await findExecutable(program, environment['PATH'] ?? '', dir), ...args],
    dir,
    launchers: await resolveLaunchers(container, account),
    environment,
    cgroupFiles: host.cgroups.entrances(task.id),
    oomScoreAdj: oomScoreOf(container.oomScoreAdj, ownOomScore()),
  };
}

async function writeScripts(
  paths: TaskPaths,
  run: RunPlan,
  healthCommand: readonly string[] | undefined,
  discardOutput: boolean,
): Promise<void> {
  const { stdout, stderr, exit, main } = paths;
  const output = discardOutput ? { stdout: '/dev/null', stderr: '/dev/null' } : { stdout, stderr };
  await writeFile(paths.script, runScript(run, { ...output, exit, main, unsignalled: paths.unsignalled }), {
    mode: 0o600,
  });
  if (healthCommand === undefined) return;
  await writeFile(paths.probe, commandScript({ ...run, command: healthCommand }), { mode: 0o600 });
}

/** The account for the task. Undefined for the agent's own, which is the only choice without root. */
async function accountOf({ user, groups }: ContainerSpec): Promise<Account | undefined> {
  if (user === '' && groups.length === 0) return undefined;
  const self = ownAccount();
  const account = await hostAccount(user === '' ? String(self.uid) : user, groups);
  if (self.uid === 0) return account;
  if (account.uid === self.uid && groups.length === 0) return undefined;
  throw new SwarmError(
    Code.PERMISSION_DENIED,
    `user: the agent runs as uid ${self.uid} and cannot start a process as ${JSON.stringify(user)}; only root can`,
  );
}

async function directoryOf({ dir }: ContainerSpec): Promise<string> {
  const path = dir === '' ? ROOT_DIR : dir;
  if (!path.startsWith('/'))
    throw new SwarmError(Code.INVALID_ARGUMENT, `dir: ${JSON.stringify(dir)} is not an absolute path`);
  const found = await stat(path).catch(() => undefined);
  if (found?.isDirectory() === true) return path;
  throw new SwarmError(Code.NOT_FOUND, `dir: directory ${JSON.stringify(path)} does not exist`);
}

async function resolveLaunchers(container: ContainerSpec, account: Account | undefined): Promise<readonly string[]> {
  const noNewPrivileges = container.privileges?.noNewPrivileges === true;
  const capabilities = capabilitySet(container, ownCapabilities());
  const hostname = ownHostname(container);
  const found = new Map<string, string>();
  const needed = [
    ...(container.ulimits.length > 0 ? ['prlimit'] : []),
    ...(account !== undefined || noNewPrivileges || capabilities !== undefined ? ['setpriv'] : []),
    ...(hostname === undefined ? [] : ['unshare']),
  ];
  for (const program of needed) found.set(program, await findExecutable(program, SYSTEM_PATH, ROOT_DIR));
  return launchersOf(
    { account, noNewPrivileges, capabilities, hostname, ulimits: container.ulimits },
    (program) => found.get(program) ?? program,
  );
}

/** The host name that the task asks for, if any. */
function ownHostname({ hostname }: ContainerSpec): string | undefined {
  if (hostname === '') return undefined;
  if (!/^[A-Za-z0-9_.-]{1,64}$/.test(hostname)) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `hostname: ${JSON.stringify(hostname)} is not a valid hostname`);
  }
  if (ownCapabilities()('sys_admin')) return hostname;
  throw new SwarmError(
    Code.PERMISSION_DENIED,
    'hostname: not possible on this machine: only root can give a process a hostname of its own',
  );
}

/** Without a score in its spec, a task inherits the agent's, unless that one protects the agent. */
export function oomScoreOf(ofSpec: bigint, ofAgent: bigint): number {
  return ofSpec === 0n ? Math.max(0, Number(ofAgent)) : Number(ofSpec);
}

function ownOomScore(): bigint {
  return BigInt(aboutOwnProcess('oom_score_adj').trim());
}

/** Setting a lower score than the agent's own needs a privilege. */
function checkOomScore(oomScoreAdj: bigint): void {
  if (oomScoreAdj === 0n) return;
  if (oomScoreAdj < -1000n || oomScoreAdj > 1000n) {
    throw new SwarmError(Code.INVALID_ARGUMENT, 'oom_score_adj: must be between -1000 and 1000');
  }
  const own = ownOomScore();
  if (oomScoreAdj >= own || ownCapabilities()('sys_resource')) return;
  throw new SwarmError(
    Code.PERMISSION_DENIED,
    `oom_score_adj: not possible on this machine: below the agent's own ${own} it needs the capability sys_resource`,
  );
}

async function makeMountpoints({ mounts }: ContainerSpec): Promise<void> {
  for (const { source, bindOptions } of mounts) {
    if (bindOptions?.createmountpoint === true && !(await pathExists(source))) await makeDirectories(source);
  }
}

function limitsOf(task: Task, container: ContainerSpec) {
  const limits = task.spec?.resources?.limits;
  return { memoryBytes: limits?.memoryBytes ?? 0n, nanoCpus: limits?.nanoCpus ?? 0n, pids: container.pidsLimit };
}
