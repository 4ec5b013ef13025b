// What a deployment says when a service's new image no longer declares the path of one of its volumes.
import { containerOfSpec, nameOf, stackOf, type Mount } from '../../../api/index.js';
import { argv, commandLine, isWithin, type Argv } from '../../../base/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import { BACKUP_OF_LABEL } from '../../backups/model/index.js';
import { declinesToKeep, droppedDatabaseRemedy, droppedDatabaseText, writtenMounts } from '../../data/model/index.js';
import { localVolumesOf } from './mounts.js';
import { deployedAs, type DeployTarget } from './placement.js';
import type { NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/** Names the volume in the plan. Refuses if it has a database, unless the service says that it does not need the files. */
export function leaveVolume(
  namedService: NamedService,
  mount: Mount,
  deployTarget: DeployTarget,
  remarks: Remarks,
): void {
  const { name, project, service } = namedService;
  const { source: volume, target } = mount;
  const record = deployTarget.records.find((one) => one.volume === volume);
  const isMountedElsewhere = localVolumesOf(namedService).some((one) => one.name === volume);
  if (record === undefined || isMountedElsewhere) return;
  const { spec } = deployedAs(namedService, deployTarget) ?? {};
  const isUnwanted = declinesToKeep(service.deploy?.labels) || declinesToKeep(spec?.annotations?.labels);
  if (record.database === '' || isUnwanted || hasDatabaseElsewhere(namedService, volume, deployTarget)) {
    const outcome = `the new image of ${project.name}_${name} does not declare VOLUME ${target}`;
    remarks.leave({ volume, nodeId: record.nodeId, outcome, remedy: `to keep it, mount "name: ${volume}" there` });
    return;
  }
  const image = service.build === undefined ? (service.image ?? '') : 'the new image';
  const fact = droppedDatabaseText(image, mount, record.database);
  const commands = upgradeByDump(namedService, mount, deployTarget);
  if (commands.length === 0) {
    remarks.refuse(`services.${name}.image`, `${fact}: ${droppedDatabaseRemedy(mount)}`);
    return;
  }
  const remedy = `mount a volume with "name: ${volume}" there, or for a new major version move the data by a dump:`;
  remarks.refuse(
    `services.${name}.image`,
    `${fact}: ${remedy}`,
    commands.map((command) => commandLine(command)),
  );
}

/** A volume counts as a database's by its path alone, although a setting such as `PGDATA` may choose another. */
function hasDatabaseElsewhere(namedService: NamedService, volume: string, deployTarget: DeployTarget): boolean {
  const container = containerOfSpec(deployedAs(namedService, deployTarget)?.spec?.task);
  const chosen = (container === undefined ? [] : writtenMounts(container)).filter(({ isChosen }) => isChosen);
  const [innermost] = chosen.toSorted((a, b) => b.target.length - a.target.length);
  return innermost !== undefined && innermost.source !== volume;
}

/**
 * The commands that load a dump of the volume into the one that the project mounts above its path. There are none unless
 * both have a backup job. The label lets one deployment pass, which also removes it.
 */
function upgradeByDump(namedService: NamedService, { source, target }: Mount, deployTarget: DeployTarget): Argv[] {
  const { name, project, service } = namedService;
  const stack = project.name;
  const deployed = deployTarget.services.filter((one) => stackOf(one.spec) === stack && isDeclared(one));
  const backedUp = deployed.map(({ spec }) => spec?.annotations?.labels[BACKUP_OF_LABEL]);
  const [above] = (service.volumes ?? [])
    .filter((one) => isWithin(target, one.target))
    .toSorted((a, b) => b.target.length - a.target.length);
  const successor = project.volumes?.[above?.source ?? '']?.name;
  if (successor === undefined || !backedUp.includes(successor) || !backedUp.includes(source)) return [];
  const spared = [name, ...Object.keys(service.depends_on ?? {})];
  const writers = deployed
    .filter((_, at) => backedUp[at] === undefined)
    .map((one) => nameOf(one).slice(stack.length + 1))
    .filter((other) => !spared.includes(other))
    .sort();
  return [
    ...(writers.length === 0 ? [] : [argv`swarmctl stack stop ${stack} ${writers}`]),
    argv`swarmctl data backup ${source}`,
    argv`swarmctl service update ${`${stack}_${name}`} --label-add ${`${DATA_KEEP_LABEL}=false`}`,
    argv`swarmctl stack deploy ${stack} ${name} --detach`,
    argv`swarmctl data restore ${successor} --method dump`,
    argv`swarmctl stack deploy ${stack}`,
  ];
}
