import { ContainerTrouble } from '../../../api/index.js';
import { argv, commandLine, SECOND_MS } from '../../../base/index.js';

const { NO_TROUBLE, UNHEALTHY, RESTARTING } = ContainerTrouble;

/** A container counts as up when it has run for this long. Source: Docker's restart policies. */
export const UP_MS = 10 * SECOND_MS;

/** A container that has been restarted this often, and is not up yet, is only between two crashes. */
const LOOP_RESTARTS_MIN = 3;

/** The phrase for each trouble, which follows a container's name. Nodes also send these in `Resumption.failing`. */
export const TROUBLE_PHRASES = {
  [UNHEALTHY]: 'is unhealthy',
  [RESTARTING]: 'keeps restarting',
} as const;

/** As in `PlainContainerState`. */
interface ContainerState {
  readonly startedAt: string;
  readonly isUnhealthy?: boolean;
  readonly isRestarting?: boolean;
  readonly restartCount?: number;
}

/** What is wrong with a container now. A stopped one has no trouble, because somebody has wanted that. */
export function troubleOf(state: ContainerState, nowMs: number): ContainerTrouble {
  if (state.startedAt === '') return NO_TROUBLE;
  const isBetweenCrashes =
    (state.restartCount ?? 0) >= LOOP_RESTARTS_MIN && nowMs - Date.parse(state.startedAt) < UP_MS;
  if (state.isRestarting === true || isBetweenCrashes) return RESTARTING;
  return state.isUnhealthy === true ? UNHEALTHY : NO_TROUBLE;
}

/** The command that shows why a container fails. The output of a health check is not in the container's log. */
export function diagnosisCommand(name: string, isUnhealthy: boolean): string {
  return commandLine(
    isUnhealthy ? argv`docker inspect --format ${'{{json .State.Health}}'} ${name}` : argv`docker logs ${name}`,
  );
}
