import { isObject, isWithin } from '../../../base/index.js';
import { isTimeZoneFile } from '../../../specs/time-zone-files.js';
import { BACKUP_LABEL, BACKUP_OF_LABEL, serviceNameFor } from '../../backups/model/index.js';
import { volumeStorage } from '../../data/model/index.js';
import { plainName } from '../../images/model/image-names.js';
import { isLeftOutLabel, previewHost } from '../../previews/model/limits.js';
import { HOST_LABEL } from '../../proxy/model/index.js';
import type { Bind } from './folder-roots.js';
import { FOLDERS_KEY } from './folder-settings.js';
import type { EngineInventory } from './local-data.js';
import {
  mapValues,
  namedServicesOf,
  picked,
  type Declared,
  type Named,
  type NamedService,
  type Project,
  type ProjectService,
} from './project.js';
import type { Remarks } from './remarks.js';

const IN_OVERRIDE = 'in a second Compose file for previews';

/**
 * Turns the project into a preview, which is a temporary copy of the stack beside production. It removes or renames all
 * that the two would otherwise share, such as published ports, the names of volumes and images, and backups.
 */
export function asPreview(project: Project, remarks: Remarks): Project {
  const own = <T extends Declared>(kind: string, declared: Named<T> | undefined): Named<T> =>
    mapValues(declared, (one, key) => ownDeclared(one, `${project.name}_${key}`, `${kind}.${key}`, remarks));
  const namedServices = namedServicesOf(project).filter((namedService) => !isBackupJob(namedService));
  const { [FOLDERS_KEY]: folders } = project as { readonly [FOLDERS_KEY]?: unknown };
  const networks = mapValues(own('networks', project.networks), ({ ipam, ...network }, key) => {
    if (ipam?.config?.length) noteLeftOut(`networks.${key}.ipam`, remarks);
    return network;
  });
  return {
    ...project,
    ...(isObject(folders) && {
      [FOLDERS_KEY]: mapValues(folders, (one) => (isObject(one) ? picked(one, ['send']) : one)),
    }),
    services: Object.fromEntries(
      namedServices.map((namedService) => [namedService.name, previewService(namedService, remarks)]),
    ),
    networks,
    volumes: own('volumes', project.volumes),
    secrets: own('secrets', project.secrets),
    configs: own('configs', project.configs),
  };
}

/**
 * Refuses bind mounts of host paths, and volumes with a driver or options, in a preview. Call it after the project's
 * own files have become volumes and configs, or their bind mounts would be refused too.
 */
export function checkHostPaths(project: Project, remarks: Remarks): void {
  for (const { name, service } of namedServicesOf(project)) {
    for (const { type, source = '', read_only } of service.volumes ?? []) {
      if (type !== 'bind' || (read_only === true && isTimeZoneFile(source))) continue;
      const text = `a preview cannot mount the host path ${source}: mount a named volume there, ${IN_OVERRIDE}`;
      remarks.refuse(`services.${name}.volumes`, text);
    }
  }
  for (const [key, { driver, driver_opts }] of Object.entries(project.volumes ?? {})) {
    if (volumeStorage(driver, driver_opts) === 'plain') continue;
    remarks.refuse(
      `volumes.${key}`,
      `a preview cannot have a driver or its options: write "${key}: !override {}" ${IN_OVERRIDE}`,
    );
  }
}

/**
 * Refuses a writable folder of the project that containers or volumes on this machine already use. A preview starts
 * with a copy of each folder, and that copy would hold the data of production.
 */
export function checkFoldersUnused(
  binds: readonly Bind[],
  { volumes, containers }: Pick<EngineInventory, 'volumes' | 'containers'>,
  remarks: Remarks,
): void {
  const used = [
    ...volumes.flatMap(({ Options }) => Options?.['device'] ?? []),
    ...containers.flatMap(({ Mounts }) => Mounts ?? []).flatMap(({ Source }) => Source ?? []),
  ];
  for (const { key, source, mount } of binds) {
    if (mount.read_only === true || !used.some((path) => isWithin(path, source))) continue;
    remarks.refuse(key, `other containers keep their data in ${source}: deploy previews from another checkout`);
  }
}

/** Gives a network, volume, secret or config the preview's own name. It is refused if it is declared as `external`. */
function ownDeclared<T extends Declared>(declared: T, name: string, key: string, remarks: Remarks): T {
  if (declared.external === true) {
    const remedy = `declare it without external, with !override, ${IN_OVERRIDE}`;
    remarks.refuse(`${key}.external`, `a preview cannot share ${declared.name} with other stacks: ${remedy}`);
  }
  const { external: _, ...rest } = declared;
  return {
    ...rest,
    name,
    ...(declared.labels && { labels: keptLabels(declared.labels, `${key}.labels`, remarks) }),
  } as T;
}

function isBackupJob({ name, service, project }: NamedService): boolean {
  const isFor = ([key, { labels }]: [string, Declared]): boolean =>
    labels?.[BACKUP_LABEL] !== undefined && serviceNameFor(key, 'backup') === name;
  return service.deploy?.labels?.[BACKUP_OF_LABEL] !== undefined || Object.entries(project.volumes ?? {}).some(isFor);
}

function previewService(namedService: NamedService, remarks: Remarks): ProjectService {
  const key = `services.${namedService.name}`;
  const { ports, labels, deploy, networks, ...rest } = withOwnImage(namedService);
  if (ports?.length) noteLeftOut(`${key}.ports`, remarks);
  // Reservations only get a note. They stay in the spec, where the leader ignores them for a preview, because removing
  // them would replace the tasks of existing previews.
  if (rest.mem_reservation !== undefined) noteLeftOut(`${key}.mem_reservation`, remarks);
  if (deploy?.resources?.reservations !== undefined) noteLeftOut(`${key}.deploy.resources.reservations`, remarks);
  const hosts = deploy?.labels?.[HOST_LABEL]?.replaceAll(/(?<=^|[\s,])[^\s,:/]+/g, (name) => {
    const previewName = previewHost(name, namedService.project.name);
    const text = "a host name must have the preview's name in it, so it gets";
    if (previewName !== name) remarks.note('preview-host', key, text, { about: previewName });
    return previewName;
  });
  return {
    ...rest,
    ...(networks && { networks: mapValues(networks, (one) => picked(one, ['aliases'])) }),
    labels: keptLabels(labels, `${key}.labels`, remarks),
    deploy: {
      ...deploy,
      labels: { ...keptLabels(deploy?.labels, `${key}.deploy.labels`, remarks), ...(hosts && { [HOST_LABEL]: hosts }) },
    },
  };
}

/**
 * Gives an image that the project builds a name of the preview's own. Otherwise the preview's build would move a tag
 * that production uses, in a registry or on the engine that builds.
 */
function withOwnImage({ service, project }: NamedService): ProjectService {
  const { pull_policy: _, image, ...rest } = service;
  if (image === undefined) return service;
  const builder = namedServicesOf(project).find(
    ({ service: other }) => other.build !== undefined && plainName(other.image ?? '') === plainName(image),
  );
  return builder === undefined ? service : { ...rest, image: `${project.name}-${builder.name}`.toLowerCase() };
}

function keptLabels(labels: Named<string> | undefined, key: string, remarks: Remarks): Named<string> {
  const entries = Object.entries(labels ?? {});
  for (const [label, value] of entries) {
    const family = /^(com\.swarmkit\.(host\.)?)?[^.]+/.exec(label)?.[0];
    if (isLeftOutLabel(label) && value !== '') noteLeftOut(`${key}.${family}`, remarks);
  }
  return Object.fromEntries(entries.filter(([label]) => !isLeftOutLabel(label)));
}

function noteLeftOut(key: string, remarks: Remarks): void {
  remarks.note('preview', key, 'left out of a preview');
}
