import { spawn } from 'node:child_process';
import { createReadStream, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { NEVER, oneLine, refusal } from '../../base/index.js';
import { QUIET_LOGIN, sshArguments, type SshTarget } from '../../features/machines/client/ssh-target.js';

/** ssh ends with this code for its own errors. */
const SSH_FAILED = 255;
const OUTPUT_CHARACTERS_MAX = 2 ** 24;

/** The script comes by standard input, after its length. So the login shell, which may be any, sees only this line. */
const READ_SCRIPT = `sh -c 'read -r n; eval "$(dd bs=1 count=$n 2>/dev/null)"'`;
/** What comes before this line is from the login's startup files. */
const BEGIN = '=== swarmctl ===';
const PREAMBLE = `set -eu; umask 022; export LC_ALL=C PATH="$PATH:/usr/local/bin:/usr/sbin:/sbin"; echo '${BEGIN}'\n`;

/** They apply where the user's configuration has none: by default ssh waits for a silent machine for hours. */
const TIMEOUT_OPTIONS = [
  { name: 'connecttimeout', unset: 'none', seconds: 20 },
  { name: 'serveraliveinterval', unset: '0', seconds: 15 },
];

/** OpenSSH tells its errors apart only in words. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [/Could not resolve hostname/, 'check the name, or give an address'],
  [/IDENTIFICATION HAS CHANGED/, 'its host key has changed: find out why, before you remove the old one'],
  [/Host key verification failed/, 'its host key is not known: log in once with ssh, and compare the fingerprint'],
  [/Permission denied|Too many authentication/, 'check the user, and install your key with ssh-copy-id'],
];

export interface ScriptOptions {
  readonly usesSudo?: boolean;
  /** Standard input of the script: the only way for a secret. */
  readonly input?: string | { readonly file: string };
  /** Runs once the script has printed something. The script's input ends afterwards. */
  readonly meanwhile?: () => Promise<void>;
}

export interface ScriptResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** Runs POSIX shell scripts on one machine. */
export interface Shell extends AsyncDisposable {
  /** @throws SwarmError if the machine cannot be reached. */
  run(script: string, options: ScriptOptions, signal: AbortSignal): Promise<ScriptResult>;
  /** Why docker's own login, which has no terminal and takes no stray output, would fail. */
  contextObstacle(signal: AbortSignal): Promise<string | undefined>;
}

/**
 * The user's own ssh, with one connection for all scripts.
 * @param mayAsk whether ssh may ask about an unknown host key or for a passphrase.
 */
export async function openSsh(
  target: SshTarget,
  { mayAsk, environment }: { readonly mayAsk: boolean; readonly environment: NodeJS.ProcessEnv },
  signal: AbortSignal,
): Promise<Shell> {
  const ssh = (args: readonly string[], feed: Feed, inner: AbortSignal): Promise<ScriptResult> =>
    spawnSsh(args, environment, feed, inner);
  const configured = await ssh(['-G', ...sshArguments(target)], {}, signal);
  if (configured.code !== 0) throw sshFailure(target, configured.err);
  // Created with mode 0700.
  const directory = mkdtempSync(join(tmpdir(), 'swarmctl-'));
  const shared = ['ControlMaster=auto', `ControlPath="${directory}/s"`, 'ControlPersist=60'];
  const settings = settingsFor(configured.out, mayAsk);
  const options = asOptions([...settings, ...shared]);
  const logInAlone = (more: readonly string[], feed: Feed, inner: AbortSignal): Promise<ScriptResult> =>
    ssh(['-T', ...asOptions([...settings, ...more]), ...sshArguments(target), 'true'], feed, inner);
  return {
    run: async (script, { usesSudo = false, ...feed }, inner) => {
      const command = usesSudo ? `sudo -n ${READ_SCRIPT}` : READ_SCRIPT;
      const head = `${Buffer.byteLength(PREAMBLE + script)}\n${PREAMBLE}${script}`;
      const result = await ssh(['-T', ...options, ...sshArguments(target), command], { ...feed, head }, inner);
      if (result.code !== SSH_FAILED) return { ...result, out: scriptOutput(result.out) ?? result.out };
      // With ControlPersist, ssh discards what a jump host has said.
      const hasJumped = /^proxy(jump|command) /m.test(configured.out) && scriptOutput(result.out) === undefined;
      const again = hasJumped ? await logInAlone(['ControlPath=none'], {}, inner) : result;
      throw sshFailure(target, (again.code === SSH_FAILED ? again : result).err);
    },
    contextObstacle: async (inner) => {
      const { code, out, err } = await logInAlone([], { isDetached: true }, inner);
      if (code === SSH_FAILED) {
        return `a docker context logs in without a terminal, and that fails (${reasonIn(err)}): give your key to an agent, with ssh-add`;
      }
      const [stray] = out.trim().split('\n');
      return out === ''
        ? undefined
        : `its login prints ${JSON.stringify(stray)}, which a docker context cannot handle: ${QUIET_LOGIN}`;
    },
    [Symbol.asyncDispose]: async () => {
      await ssh([...options, '-O', 'exit', ...sshArguments(target)], {}, NEVER);
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

/** @param configured the output of `ssh -G`. */
function settingsFor(configured: string, mayAsk: boolean): readonly string[] {
  const lines = configured.split('\n');
  const ignoresKeys = lines.some((line) => /^stricthostkeychecking (false|no|off)$/.test(line));
  return [
    'RemoteCommand=none',
    ...(ignoresKeys ? ['StrictHostKeyChecking=ask'] : []),
    ...(mayAsk ? [] : ['BatchMode=yes']),
    ...TIMEOUT_OPTIONS.filter(({ name, unset }) => lines.includes(`${name} ${unset}`)).map(
      ({ name, seconds }) => `${name}=${seconds}`,
    ),
  ];
}

function sshFailure({ text }: SshTarget, said: string): Error {
  const remedy =
    REMEDIES.find(([words]) => words.test(said))?.[1] ?? 'check that the machine runs, and that ssh reaches it';
  return refusal(`${text}: ssh fails (${reasonIn(said)}): ${remedy}`);
}

/** The last line, or the one before it if that is about a jump host, which ssh calls UNKNOWN. */
function reasonIn(said: string): string {
  const lines = said.trim().split('\n');
  const line = lines.findLast((one) => !/UNKNOWN port 65535|^kex_exchange_identification/.test(one)) ?? lines.at(-1);
  return oneLine(line ?? '').replaceAll(/^ssh: |\.$/g, '') || 'the connection was lost';
}

function asOptions(settings: readonly string[]): readonly string[] {
  return settings.flatMap((setting) => ['-o', setting]);
}

/** Undefined until the script has begun. */
function scriptOutput(out: string): string | undefined {
  const at = out.indexOf(`${BEGIN}\n`);
  return at < 0 ? undefined : out.slice(at + BEGIN.length + 1);
}

type Feed = Omit<ScriptOptions, 'usesSudo'> & { readonly head?: string; readonly isDetached?: boolean };

async function spawnSsh(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  { head = '', input = '', meanwhile, isDetached = false }: Feed,
  signal: AbortSignal,
): Promise<ScriptResult> {
  const child = spawn('ssh', args, { env, detached: isDetached, ...(signal === NEVER ? {} : { signal }) });
  const { promise: ended, resolve, reject } = Promise.withResolvers<number>();
  let out = '';
  let err = '';
  let work: Promise<void> | undefined;
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    out = (out + text).slice(-OUTPUT_CHARACTERS_MAX);
    if (meanwhile !== undefined && scriptOutput(out)) work ??= meanwhile().finally(() => child.stdin.end());
    work?.catch(() => undefined);
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => (err = (err + text).slice(-OUTPUT_CHARACTERS_MAX)));
  // A script that fails early does not read its input.
  child.stdin.on('error', () => undefined).write(head);
  const file = typeof input === 'string' ? undefined : createReadStream(input.file);
  file?.on('error', (error) => child.stdin.end(() => reject(error))).pipe(child.stdin);
  if (typeof input === 'string' && meanwhile === undefined) child.stdin.end(input);
  child.on('error', (error: NodeJS.ErrnoException) => {
    reject(error.code === 'ENOENT' ? refusal('there is no ssh command here: install OpenSSH') : error);
  });
  child.on('close', (code) => resolve(code ?? SSH_FAILED));
  try {
    const code = await ended;
    await work;
    return { code, out, err };
  } finally {
    file?.destroy();
  }
}
