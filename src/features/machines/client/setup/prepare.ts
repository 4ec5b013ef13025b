import { NEVER } from '../../../../base/index.js';
import type { Change } from './change.js';
import { refused, type Host } from './host.js';
import { dependentSteps, stepsTo, STOP_ENGINE, wantedUnits, type SetupOptions, type Step } from './plan.js';
import { checkEngine, survey, surveyFiles } from './survey.js';
import { API_SOCKET, type SocketAccess, type Units } from './units.js';

/** The owner and mode of the socket in Docker's packages. */
const DEFAULT_ACCESS: SocketAccess = { user: 'root', group: 'docker', mode: '0660' };

/**
 * Looks at the machine, and returns the change to make.
 * @param options undefined to undo the setup.
 */
export async function prepareChange(options: SetupOptions | undefined, program: string, host: Host): Promise<Change> {
  // Docker's units may have been edited since systemd read them.
  await host.run(['systemctl', 'daemon-reload'], NEVER);
  const to = await unitsFor(options, program, host);
  return { from: await survey(options?.executor === 'docker', host), to, program };
}

/** The steps that the change would take. It needs neither root nor systemd. */
export async function dryRun(options: SetupOptions | undefined, program: string, host: Host): Promise<readonly Step[]> {
  const units = await unitsFor(options, program, host);
  const files = surveyFiles(host);
  const asked = host.hasSystemd ? await survey(units.socket !== undefined, host) : files;
  // A user other than root may not be allowed to ask the engine, so the files decide.
  const current = host.isRoot ? asked : { ...asked, isMoved: files.isMoved };
  const steps = stepsTo(units, current, program);
  return [...steps, ...(steps.includes(STOP_ENGINE) ? dependentSteps('start', current) : [])];
}

async function unitsFor(options: SetupOptions | undefined, program: string, host: Host): Promise<Units> {
  if (options === undefined) return {};
  const isDocker = options.executor === 'docker';
  if (isDocker && /(^| )--engine-api[= ](?!fd:)/.test(options.flags.join(' '))) {
    throw refused(`with another --engine-api, nobody would answer at ${API_SOCKET}: leave that flag out`);
  }
  const access = isDocker && host.hasSystemd ? await checkEngine(host) : DEFAULT_ACCESS;
  return wantedUnits({ ...options, program: permanentPath(program), access });
}

export function checkMachine(host: Host): void {
  if (!host.hasSystemd) {
    throw refused(
      'this machine does not run systemd: start the engine with "dockerd -H unix:///run/engine.sock", and "swarmd ' +
        '--executor docker --engine-addr unix:///run/engine.sock --engine-api unix:///run/docker.sock"',
    );
  }
  if (!host.isRoot) throw refused('this needs root: use sudo, or preview with --dry-run');
}

/** Refuses a program in npx's cache, because npx may delete it at any time. */
function permanentPath(program: string): string {
  if (!program.includes('/_npx/')) return program;
  throw refused('npx installs only temporarily: run "npm install --global" with the same package first');
}
