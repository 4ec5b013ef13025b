import { nameOf, stackOf, type Service } from '../../../api/index.js';
import { areTwins, DATA_SHARED_LABEL, isLastingWriter, mountsVolume } from '../../data/model/index.js';

export interface DeployedSwarm {
  readonly stack: string;
  /** All services of the swarm. */
  readonly before: readonly Service[];
  readonly after: readonly Service[];
  /** Names of the services that the deployment writes. */
  readonly written: ReadonlySet<string>;
  readonly recordedVolumes: readonly string[];
}

/** One sentence for each service that would go on writing to a volume beside the one that takes its place. */
export function rivalWriters(swarm: DeployedSwarm): readonly string[] {
  const { after, written, recordedVolumes } = swarm;
  const texts = new Map<string, string>();
  for (const volume of recordedVolumes) {
    const writers = after.filter((service) => isLastingWriter(service, volume));
    const deployed = writers.filter((service) => written.has(nameOf(service)));
    for (const old of writers.filter((service) => !deployed.includes(service))) {
      const successor = deployed.find((one) => isSuccessor(one, old, volume, swarm));
      if (successor !== undefined) texts.set(old.id, rivalText(successor, old, volume, swarm.stack));
    }
  }
  return [...texts.values()];
}

/** Stacks may share a volume on purpose, so only the same program counts there. */
function isSuccessor(service: Service, old: Service, volume: string, { stack, before }: DeployedSwarm): boolean {
  const isNewUser = !before.some((one) => one.id === service.id && mountsVolume(one, volume));
  const isTwin = areTwins(service, old, volume);
  return stackOf(old.spec) === stack ? isNewUser || isTwin : isNewUser && isTwin;
}

function rivalText(successor: Service, old: Service, volume: string, stack: string): string {
  const name = nameOf(old);
  const [which, remedy] =
    stackOf(old.spec) === stack
      ? ['which has left the file', `add --prune, which stops ${name} first`]
      : ['which runs the same program', `first run docker service rm ${name}, which keeps the volume`];
  return (
    `${nameOf(successor)} would write to volume ${volume} beside ${name}, ${which}: ${remedy}. ` +
    `If both are meant to run, put ${DATA_SHARED_LABEL}: "true" under deploy.labels`
  );
}
