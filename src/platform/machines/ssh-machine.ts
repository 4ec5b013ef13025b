import { errorText, NEVER, oneLine, refusal, shellQuoted, sleep, within, type Clock } from '../../base/index.js';
import type { Report } from '../../features/connection.js';
import {
  PROXY_TIMEOUT,
  type Build,
  type Facts,
  type Machine,
  type MemberSummary,
  type NodeSummary,
  type PackageFile,
  type Remark,
  type RestoredSwarm,
  type RestoreSource,
} from '../../features/machines/client/machine.js';
import {
  countedPorts,
  countingRules,
  PROBE_PROGRAM,
  type ProbePlan,
  type ProbeResult,
} from '../../features/machines/client/port-probe.js';
import { API_SOCKET } from '../../features/machines/client/setup/units.js';
import type { SshTarget } from '../../features/machines/client/ssh-target.js';
import {
  DOCKER,
  DOCKER_WITHOUT_TIMEOUT,
  ENGINE_CONFIG,
  INSTALLED,
  NO_NETWORKS,
  MEMBERS_SCRIPT,
  parseBuild,
  parseMembers,
  parseNodes,
  parseSurvey,
  STAGED,
  SURVEY_SCRIPT,
} from '../../features/machines/client/survey.js';
import { ESP_PROBE_SCRIPT } from '../network/esp-support.js';
import type { ScriptOptions, ScriptResult, Shell } from './ssh.js';

const CLEAN_UP_TIMEOUT_MS = 20_000;

/** Starting a node takes an overloaded machine longer than answering a question. */
const START_TIMEOUT = 'timeout 90';
const DOCKER_SWARM = `${START_TIMEOUT} ${DOCKER_WITHOUT_TIMEOUT} swarm`;
/** The exit code of `timeout`, which prints nothing. */
const TIMED_OUT = 124;

/** On a fresh server, cloud-init and unattended upgrades hold dpkg's lock for minutes. dpkg itself does not wait. */
const PACKAGE_LOCK = { waitMs: 15 * 60_000, retryMs: 3_000 };
/** dpkg has the same exit code for all its errors. Old versions name no process. */
const PACKAGES_LOCKED = /dpkg: error: .{0,40}locked by .{0,80}?process(?: with pid (\d+))?/;

/** A change continues when its connection is lost. The next command waits for it. */
const LOCK = `exec 9>/run/swarmkit-ts.lock
flock -w 900 9 || { echo 'another command has been changing this machine for 15 minutes' >&2; exit 1; }
`;

const LOGIN_SCRIPT = `
[ ! -S ${API_SOCKET} ] || [ -w ${API_SOCKET} ] || echo 'login without docker'
if [ "$(id -u)" = 0 ]; then echo 'login as root'; else sudo -n sh -c 'echo login with sudo'; fi`;

/** In memory, because the files of a restore hold keys. */
const UPLOADS = '/run/swarmkit-ts-restore';

const STAGED_NODE = `${STAGED}/root/node_modules/node-linux-*/bin/node`;
const RUNNING_NODE = '"/proc/$(systemctl show --property MainPID --value swarmd)/exe"';

const UNPACK = {
  deb: `dpkg-deb --extract package files; ln -s files${INSTALLED} root`,
  tarball: 'mkdir files; tar -xzf package -C files --no-same-owner; ln -s files/swarmkit-ts root',
} as const;

const INSTALL = {
  deb: `dpkg --install ${STAGED}/package`,
  tarball: `sh ${STAGED}/files/swarmkit-ts/install.sh`,
} as const;

/**
 * Sends its input to the Engine API. `docker swarm join` takes its token only as an argument, which every user of the
 * machine could read, and `docker swarm init` cannot decline encryption.
 */
const POST_PROGRAM = `
const options = { socketPath: '${API_SOCKET}', method: 'POST', path: process.argv[1], headers: { 'Content-Type': 'application/json' } };
const fail = (text) => { console.error(text); process.exit(1); };
require('node:http').request(options, async (response) => {
  const body = await require('node:stream/consumers').text(response);
  if (response.statusCode !== 200) fail(JSON.parse(body).message);
}).on('error', (error) => fail(error.message)).end(require('node:fs').readFileSync(0));
`;

/** Logs in, and finds the way to root. Disposes of the shell if that fails. */
export async function logIn(target: SshTarget, shell: Shell, clock: Clock, signal: AbortSignal): Promise<Machine> {
  try {
    const { out, err } = await shell.run(LOGIN_SCRIPT, {}, signal);
    const usesSudo = out.includes('login with sudo');
    if (usesSudo || out.includes('login as root')) {
      return new SshMachine(target, !out.includes('login without docker'), { shell, usesSudo, clock, signal });
    }
    const remedy = err.includes('must have a tty')
      ? 'log in as root, or turn requiretty off for this user ("Defaults:USER !requiretty" in /etc/sudoers)'
      : 'log in as root, or allow this user sudo without a password (NOPASSWD in /etc/sudoers)';
    throw refusal(`${target.text}: cannot become root (${lastLines(err || out, 1)}): ${remedy}`);
  } catch (error) {
    await shell[Symbol.asyncDispose]();
    throw error;
  }
}

interface Login {
  readonly shell: Shell;
  readonly usesSudo: boolean;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

class SshMachine implements Machine {
  constructor(
    readonly target: SshTarget,
    readonly mayUseDocker: boolean,
    private readonly login: Login,
  ) {}

  async gatherFacts(): Promise<Facts> {
    return parseSurvey(await this.#ok('the check', LOCK + SURVEY_SCRIPT));
  }

  async sourceAddress(destination: string): Promise<string | undefined> {
    return / src (\S+)/.exec((await this.#run(`ip route get ${shellQuoted(destination)}`)).out)?.[1];
  }

  async canEncrypt(): Promise<boolean> {
    return (await this.#run(`sh -c ${shellQuoted(ESP_PROBE_SCRIPT)}`)).code === 0;
  }

  async stage(file: PackageFile): Promise<Build> {
    const { path, sha256 } = await file.open();
    const script = `${LOCK}rm -rf ${STAGED}; mkdir -p ${STAGED}; cd ${STAGED}; cat >package
      echo ${shellQuoted(`${sha256}  package`)} | sha256sum -c >/dev/null
      ${UNPACK[file.kind]}
      echo; echo "build $(tr -d '\\n' <root/build.json)"`;
    const out = await this.#ok(`unpacking ${file.name}`, script, { input: { file: path } });
    const build = parseBuild(/^build (.*)$/m.exec(out)?.[1] ?? '');
    if (build === undefined)
      throw refusal(`${file.name} is not a package of swarmkit-ts: "npm run package" makes them`);
    await this.#ok(
      `starting the package's Node.js (for ${build.architecture}, with glibc)`,
      `${STAGED_NODE} --version`,
    );
    return build;
  }

  async unstage(): Promise<void> {
    const { shell, usesSudo, clock } = this.login;
    await within(clock, CLEAN_UP_TIMEOUT_MS, NEVER, (signal) =>
      shell.run(`${LOCK}rm -rf ${STAGED}`, { usesSudo }, signal),
    ).catch(() => undefined);
  }

  async setupObstacle(hasTools: boolean): Promise<string | undefined> {
    const { code, out, err } = await this.#run(`${STAGED}/root/bin/swarmd setup --dry-run`);
    if (code !== 0) return lastLines(err, 1).replace(/^swarmd: setup: /, '');
    const line = hasTools ? out.split('\n').find((one) => one.startsWith(NO_NETWORKS)) : undefined;
    return line && `${line.slice(NO_NETWORKS.length)}: upgrade the machine's system, or choose another`;
  }

  contextObstacle(): Promise<string | undefined> {
    return this.login.shell.contextObstacle(this.login.signal);
  }

  async probe(plan: ProbePlan, meanwhile?: () => Promise<void>): Promise<ProbeResult> {
    const start = (node: string, given: ProbePlan): string =>
      `${node} -e ${shellQuoted(PROBE_PROGRAM)} ${shellQuoted(JSON.stringify(given))}`;
    if (meanwhile === undefined) {
      const out = await this.#ok('the test of the ports', LOCK + start(STAGED_NODE, plan));
      return JSON.parse(lastLines(out, 1)) as ProbeResult;
    }
    const table = 'swarmctl_probes';
    const script = `${LOCK}trap '' PIPE; trap 'nft delete table inet ${table}' EXIT
      nft ${shellQuoted(countingRules(table, plan.listen))}
      ${start(RUNNING_NODE, { ...plan, listen: [] })} lasting
      nft list table inet ${table}`;
    return {
      busy: [],
      reached: [],
      heard: countedPorts(
        await this.#ok('the test of the ports, which --no-port-check leaves out,', script, { meanwhile }),
      ),
    };
  }

  async install({ kind, name }: PackageFile, report: Report<Remark>): Promise<void> {
    const { clock, signal } = this.login;
    const untilMs = clock.monotonicMs() + PACKAGE_LOCK.waitMs;
    for (let told: string | undefined; ; await sleep(clock, PACKAGE_LOCK.retryMs, signal)) {
      try {
        return void (await this.#change(`installing ${name}`, INSTALL[kind], 6));
      } catch (error) {
        const [locked, pid] = PACKAGES_LOCKED.exec(errorText(error)) ?? [];
        if (locked === undefined || clock.monotonicMs() >= untilMs) throw error;
        if (locked === told) continue;
        told = locked;
        const program = pid && oneLine((await this.#run(`cat /proc/${pid}/comm`)).out.trim());
        const holder = program ? `${program} (process ${pid})` : 'another program';
        await report({ kind: 'remark', text: `waiting up to 15 minutes for ${holder}, which holds dpkg's lock` });
      }
    }
  }

  async writeEngineConfig(text: string): Promise<void> {
    const script = `${LOCK}mkdir -p "$(dirname ${ENGINE_CONFIG})"; file=$(readlink -f ${ENGINE_CONFIG})
      text=$(cat); [ "\${#text}" = ${Buffer.byteLength(text.trimEnd())} ]
      [ ! -e "$file" ] || cp -p "$file" "$file.new"
      printf '%s\\n' "$text" >"$file.new"; sync "$file.new"; mv "$file.new" "$file"`;
    await this.#ok(`writing ${ENGINE_CONFIG}`, script, { input: text });
  }

  async restore(source: RestoreSource, address: string, program: 'staged' | 'installed'): Promise<RestoredSwarm> {
    const { file, keyFile, snapshot, encrypt } = source;
    const folder = `${LOCK}umask 077; mkdir -p ${UPLOADS}`;
    if (keyFile !== undefined)
      await this.#ok('copying the key', `${folder}; cat >${UPLOADS}/key`, { input: { file: keyFile } });
    const args = [
      `--advertise-addr=${address}`,
      `--name=${file}`,
      ...(keyFile === undefined ? [] : [`--key-file=${UPLOADS}/key`]),
      ...(snapshot === undefined ? [] : [`--snapshot=${snapshot}`]),
      ...(encrypt === false ? ['--no-encrypt'] : []),
      ...(program === 'staged' ? ['--dry-run'] : []),
    ];
    const swarmd = `${program === 'staged' ? `${STAGED}/root` : INSTALLED}/bin/swarmd`;
    const script = `${folder}; trap 'rm -rf ${UPLOADS}' EXIT; cat >${UPLOADS}/file
      DOCKER_HOST=unix://${API_SOCKET} ${swarmd} restore ${UPLOADS}/file --json ${args.map(shellQuoted).join(' ')}`;
    const { code, out, err } = await this.#run(script, { input: { file } });
    if (code === 0) return JSON.parse(lastLines(out, 1)) as RestoredSwarm;
    throw refusal(`${this.target.text}: cannot restore: ${lastLines(err, 1).replace(/^swarmd: /, '')}`);
  }

  async setUp(keepsFlags: boolean, flags: readonly string[] = []): Promise<readonly string[]> {
    const given = flags.length === 0 ? '' : ` -- ${flags.map(shellQuoted).join(' ')}`;
    const said = await this.#change(
      'swarmd setup',
      `${INSTALLED}/bin/swarmd setup${keepsFlags ? ' --upgrade' : given}`,
    );
    return said.replaceAll(/^# /gm, '').match(/^(warning: |npm's copy ).*/gm) ?? [];
  }

  async init(address: string, encrypt?: false): Promise<void> {
    await this.#post('creating the swarm', '/swarm/init', { AdvertiseAddr: address, Encrypt: encrypt });
  }

  async join(address: string, managers: readonly string[], token: string): Promise<void> {
    await this.#post('joining', '/swarm/join', { AdvertiseAddr: address, RemoteAddrs: managers, JoinToken: token });
  }

  async #post(what: string, path: string, request: object): Promise<void> {
    const script = `${START_TIMEOUT} ${RUNNING_NODE} -e ${shellQuoted(POST_PROGRAM)} ${path}`;
    await this.#change(what, script, 1, JSON.stringify({ ListenAddr: '0.0.0.0', ...request }));
  }

  async nodes(): Promise<readonly NodeSummary[] | undefined> {
    const { code, out } = await this.#run(`ids=$(${DOCKER} node ls --quiet); ${DOCKER} node inspect $ids`);
    return code === 0 ? parseNodes(out) : undefined;
  }

  async members(): Promise<readonly MemberSummary[] | undefined> {
    const { code, out } = await this.#run(MEMBERS_SCRIPT);
    return code === 0 ? parseMembers(out) : undefined;
  }

  async unlockKey(): Promise<string> {
    const { out } = await this.#run(`${DOCKER} swarm unlock-key --quiet`);
    return /^SWMKEY-\S+/m.exec(out)?.[0] ?? '';
  }

  async unlock(key: string): Promise<void> {
    await this.#change('unlocking', `${DOCKER_SWARM} unlock`, 1, `${key}\n`);
  }

  async upgradeProxy(): ReturnType<Machine['upgradeProxy']> {
    const { code, out } = await this.#run(
      `${INSTALLED}/bin/swarmctl proxy enable --upgrade --timeout ${PROXY_TIMEOUT} 2>&1`,
    );
    return { hasFailed: code !== 0, text: out };
  }

  async doctor(): Promise<string> {
    const { out, err } = await this.#run(`${INSTALLED}/bin/swarmctl cluster doctor`);
    return out || err;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.login.shell[Symbol.asyncDispose]();
  }

  #run(script: string, options: ScriptOptions = {}): Promise<ScriptResult> {
    const { shell, usesSudo, signal } = this.login;
    return shell.run(script, { ...options, usesSudo }, signal);
  }

  async #ok(what: string, script: string, options: ScriptOptions = {}, lines = 3): Promise<string> {
    const { code, out, err } = await this.#run(script, options);
    if (code === 0) return out;
    if (code === TIMED_OUT)
      throw refusal(`${this.target.text}: ${what} timed out: check the machine's load, and journalctl --unit swarmd`);
    throw refusal(`${this.target.text}: ${what} failed: ${lastLines(err, lines) || `exit code ${code}`}`);
  }

  /** The command's output is held back, so that a lost connection cannot end it halfway. */
  #change(what: string, command: string, lines = 1, input = ''): Promise<string> {
    const script = `${LOCK}said=$({ ${command}; } 2>&1) ||
      { code=$?; printf '%s\\n' "$said" >&2; exit $((code == ${TIMED_OUT} ? code : 1)); }
      printf '%s\\n' "$said"`;
    return this.#ok(what, script, { input }, lines);
  }
}

function lastLines(text: string, count: number): string {
  return oneLine(text.trim().split('\n').slice(-count).join(' '));
}
