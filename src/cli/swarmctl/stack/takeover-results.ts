import { ContainerTrouble, Takeover_State, type Takeover } from '../../../api/index.js';
import { commandLine, listOf, oneLine } from '../../../base/index.js';
import { fileFlags } from '../../../features/adoption/model/file-flags.js';
import { diagnosisCommand, TROUBLE_PHRASES } from '../../../features/adoption/model/container-trouble.js';
import { projectOf } from '../../../features/adoption/model/takeovers.js';

const { NO_TROUBLE, UNHEALTHY } = ContainerTrouble;

/** After a failure: whether Compose runs, and what the user has to do if it does not. */
export function composeLines(takeover: Takeover, hostname: string): readonly string[] {
  const { writtenPaths = [], folderErrors = [] } = takeover.resumption ?? {};
  const lines = [
    ...containerLines(takeover, hostname),
    ...writtenPaths.map((path) => `the deployment has added ${path}, which stays because the stack has written to it`),
    ...folderErrors.map(
      (error) => `warning: compare this folder with git, as files of the deployment may remain: ${error}`,
    ),
  ];
  return lines.map(oneLine);
}

function containerLines(takeover: Takeover, hostname: string): readonly string[] {
  const { state, trouble, missing, saved, resumption } = takeover;
  const { project, directory } = projectOf(takeover);
  const containers = `the containers of the Compose project ${project}`;
  if (state === Takeover_State.REVERTING)
    return [`${project} is DOWN, and the swarm keeps trying to start it: ${trouble}`];
  const lines = Object.entries(resumption?.failing ?? {})
    .map(([name, fault]) => {
      const command = diagnosisCommand(name, fault === TROUBLE_PHRASES[UNHEALTHY]);
      return `${name} ${fault}: see why with ${command} on ${hostname}`;
    })
    .sort();
  if (missing.length > 0) lines.push(`the swarm could not find ${listOf(missing)} to start`);
  if (lines.length > 0) {
    const up = commandLine(['docker', 'compose', ...fileFlags(projectOf(takeover)), 'up', '-d']);
    const remedy = `to bring it up, correct that and run ${up} in ${directory}`;
    return [`the Compose project ${project} does NOT run as before:`, ...lines, remedy];
  }
  const hasRun = saved?.containers.some(({ startedAt }) => startedAt !== '') === true;
  if (!hasRun) return [`${containers} are stopped, as before`];
  // A stored record may lack what the node has seen.
  if (resumption === undefined) return [`${containers} were started again: check them with docker ps on ${hostname}`];
  const asBefore = (saved?.containers ?? []).flatMap(({ name, trouble: before }) =>
    before === NO_TROUBLE
      ? []
      : `${name} was ${before === UNHEALTHY ? 'unhealthy' : 'restarting'} before the adoption too`,
  );
  return [`${containers} run again`, ...asBefore];
}
