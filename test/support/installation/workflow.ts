import { readFile, symlink, writeFile } from 'node:fs/promises';
import { runInNewContext } from 'node:vm';

import { runCommand } from '../engines/docker-cli.js';
import { STEP_TIMEOUT_MS } from '../lab/journey.js';
import { NEWEST_CLI, NEWEST_PLUGINS } from '../runner/requirements.js';

type Variables = Readonly<Record<string, string>>;

export interface WorkflowRun {
  readonly github: object;
  readonly vars: Variables;
  /** By environment. Those under `repository` are for all. */
  readonly secrets: Readonly<Record<string, Variables>>;
  readonly checkout: string;
  /** An empty folder, and the socket of the runner's own engine. */
  readonly home: string;
  readonly engine: string;
}

/**
 * Runs the commands of a workflow with one job, under its conditions and with its variables, as a runner of GitHub
 * would. Its expressions must also be JavaScript. Undefined if the job is skipped.
 */
export async function runWorkflow(path: string, { github, vars, secrets, checkout, home, engine }: WorkflowRun) {
  const [job = '', ...steps] = (await readFile(path, 'utf8')).split(/^ {6}- /m);
  const context = { github, vars, secrets: {} as Variables | undefined };
  const expand = (text = '') =>
    text.replaceAll(/\$\{\{(.*?)\}\}/g, (_, code: string) => `${runInNewContext(code, context) ?? ''}`);
  const applies = (text: string): unknown => runInNewContext(valueOf('if', text) || 'true', context);
  const variablesOf = (text: string): Variables =>
    Object.fromEntries(
      [...valueOf('env', text).matchAll(/(\w+): (.*)/g)].map(([, name = '', value]) => [name, expand(value)]),
    );
  if (!applies(job)) return undefined;
  context.secrets = {
    ...secrets['repository'],
    ...secrets[expand(valueOf('name', valueOf('environment', job))).trim()],
  };
  const files = {
    GITHUB_PATH: `${home}/path`,
    GITHUB_OUTPUT: `${home}/output`,
    GITHUB_STEP_SUMMARY: `${home}/summary`,
  };
  for (const file of Object.values(files)) await writeFile(file, '');
  await symlink(NEWEST_CLI, `${home}/docker`);
  await symlink(NEWEST_PLUGINS, `${home}/cli-plugins`);
  const shell = async (script: string, more: Variables = {}): Promise<string> => {
    const PATH = `${(await readFile(files.GITHUB_PATH, 'utf8')).replaceAll('\n', ':')}${home}:/usr/bin:/bin`;
    const machine = { PATH, RUNNER_TEMP: home, DOCKER_CONFIG: home, DOCKER_HOST: `unix://${engine}` };
    const options = {
      cwd: checkout,
      env: { ...machine, ...files, ...variablesOf(job), ...more },
      timeoutMs: STEP_TIMEOUT_MS,
    };
    const { code, stdout, stderr } = await runCommand('bash', ['--norc', '-ec', script], options);
    if (code !== 0) throw new Error(`${script}: exit code ${code}\n${stdout}${stderr}`);
    return stdout + stderr;
  };
  let log = '';
  for (const step of steps.filter(applies)) log += await shell(valueOf('run', step), variablesOf(step));
  return { log, outputs: await readFile(files.GITHUB_OUTPUT, 'utf8'), shell };
}

/** The rest of the key's line, or the block below it. */
function valueOf(key: string, text: string): string {
  return new RegExp(`^( +)${key}: ?(?:>-|\\|)?(.*(?:\\n\\1 .*)*)`, 'm').exec(text)?.[2] ?? '';
}
