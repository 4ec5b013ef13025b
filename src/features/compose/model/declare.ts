import {
  create,
  DeclaredStackSchema,
  noteNotice,
  type DeclaredStack,
  type Notice,
  type StackItem,
} from '../../../api/index.js';
import { BACKUP_OF_LABEL } from '../../backups/model/index.js';
import { mountsVolume } from '../../data/model/index.js';
import { asDeployed } from './as-deployed.js';
import { deployedAs, type DeployTarget } from './placement.js';
import { namedServicesOf, type Project } from './project.js';
import { Remarks } from './remarks.js';
import { keysLostByDocker, type StackFile } from './stack-file.js';

/**
 * Assembles the `DeclaredStack`, which is the message that the leader plans. Each service's spec is first adjusted to
 * the deployed spec, so that an unchanged service keeps its tasks.
 * @param spared the services that `--prune` must keep. Undefined without `--prune`.
 */
export function declare(
  given: readonly StackItem[],
  { project, deployTarget }: { readonly project: Project; readonly deployTarget: DeployTarget },
  spared: readonly string[] | undefined,
): { readonly declared: DeclaredStack; readonly notes: readonly Notice[] } {
  const remarks = new Remarks();
  const namedServices = new Map(
    namedServicesOf(project).map((namedService) => [`${project.name}_${namedService.name}`, namedService]),
  );
  const items = given.map((item): StackItem => {
    if (item.object.case !== 'service') return item;
    const spec = item.object.value;
    const namedService = namedServices.get(spec.annotations?.name ?? '');
    const value = namedService
      ? asDeployed(spec, deployedAs(namedService, deployTarget)?.spec, `services.${namedService.name}`, remarks)
      : spec;
    return { ...item, object: { case: 'service', value } };
  });
  const declared = create(DeclaredStackSchema, { items, prune: spared !== undefined, spared: [...(spared ?? [])] });
  return { declared, notes: remarks.notes.map(noteNotice) };
}

/**
 * Returns the notes for `--print`. They list the keys of the printed file that `docker stack deploy` would lose or
 * refuse.
 */
export function printNotes({ services, networks }: StackFile): readonly Notice[] {
  const remarks = new Remarks();
  for (const [name, service] of Object.entries(services)) {
    const keys = keysLostByDocker(service).join(', ');
    if (keys !== '')
      remarks.note('lost-by-docker', `services.${name}`, `docker stack deploy may lose or change ${keys}`);
  }
  for (const [name, { ipam }] of Object.entries(networks)) {
    const keys = new Set(ipam?.config?.flatMap(Object.keys).filter((key) => key !== 'subnet'));
    if (keys.size > 0)
      remarks.note('lost-by-docker', `networks.${name}`, `docker stack deploy refuses ${[...keys].join(', ')}`);
  }
  return remarks.notes.map(noteNotice);
}

/**
 * The full names of the services that `--prune` keeps although this deployment leaves them out. These are the services
 * whose profile is off, and the backup jobs of the volumes that only those services use.
 * @param all the names of the project's services, with every profile turned on.
 */
export function sparedServices(
  project: Project,
  all: readonly string[],
  { services }: Pick<DeployTarget, 'services'>,
): readonly string[] {
  const off = all.filter((name) => !(name in project.services)).map((name) => `${project.name}_${name}`);
  const inactive = services.filter(({ spec }) => off.includes(spec?.annotations?.name ?? ''));
  const active = Object.values(project.volumes ?? {}).map(({ name }) => name);
  const jobs = services.flatMap(({ spec }) => {
    const volume = spec?.annotations?.labels[BACKUP_OF_LABEL];
    const isInactive =
      volume !== undefined && !active.includes(volume) && inactive.some((one) => mountsVolume(one, volume));
    return isInactive ? (spec?.annotations?.name ?? []) : [];
  });
  return [...off, ...jobs];
}
