import { isDeepStrictEqual } from 'node:util';

import { listOf } from '../../../base/index.js';
import { digestOfValue } from '../../adoption/model/digests.js';
import { isImageOf, plainName } from '../../images/model/image-names.js';
import { mountedAs, runningDigest, type Twin } from './adoption.js';
import { repositoryFor } from './builds.js';
import { hasAddress } from './ports.js';
import { isGlobal, isJob, membersOf, replicasOf, type NamedService, type Project } from './project.js';

/** Where the stack would differ from Compose's containers, as `SERVICE: text`. Variables appear only by name. */
export function takeoverDifferences(project: Project, twins: readonly Twin[]): readonly string[] {
  return membersOf(project).flatMap((member) => {
    const own = twins.filter((twin) => twin.member.name === member.name);
    const [twin] = own;
    const texts =
      twin === undefined
        ? ['is new']
        : [ofReplicas(member, own), ofImage(member, twin), ...ofVariables(twin), ...ofSettings(twin)];
    return texts.flatMap((text) => (text ? `${member.name}: ${text}` : []));
  });
}

type Text = string | false;

function ofReplicas(member: NamedService, twins: readonly Twin[]): Text {
  const [running, wanted] = [twins.filter(({ container }) => container.isRunning).length, replicasOf(member.service)];
  if (isJob(member)) return 'runs again, as with docker compose up';
  if (isGlobal(member.service)) return 'runs on every node';
  return running !== wanted && `replicas: ${running} -> ${wanted}`;
}

function ofImage(member: NamedService, { details }: Twin): Text {
  const { image = '', build } = member.service;
  if (repositoryFor(member) !== undefined)
    return build === undefined ? `gets the manager's image ${image}` : 'its image is built from this checkout';
  if (image === details.imageId) return false;
  if (!isImageOf(image, plainName(details.image))) return `image: ${details.image} -> ${image}`;
  return details.hasTagMoved && runningDigest(details) === undefined && `the tag ${image} has moved to another image`;
}

function ofVariables({ member, details: { variables, imageVariables } }: Twin): readonly Text[] {
  const { environment = {} } = member.service;
  const kindOf = (name: string): string => {
    const value = environment[name] ?? undefined;
    if (value === undefined) return Object.hasOwn(variables, name) && !imageVariables.includes(name) ? 'removed' : '';
    if (!Object.hasOwn(variables, name)) return 'added';
    if (variables[name] === digestOfValue(value)) return '';
    return value === '' ? 'emptied' : 'changed';
  };
  const byKind = Map.groupBy(Object.keys({ ...variables, ...environment }).sort(), kindOf);
  return [...byKind].map(([kind, names]) => kind !== '' && `${kind} variables: ${names.join(', ')}`);
}

function ofSettings({ member: { service }, container, details }: Twin): readonly Text[] {
  const given = (['entrypoint', 'command'] as const).filter((key) => Array.isArray(service[key]));
  const hasSameCommand =
    given.length === 0 ? details.hasImageCommand : given.every((key) => isDeepStrictEqual(service[key], details[key]));
  const portText = (host_ip: string, mapping: string): string =>
    hasAddress({ host_ip, target: 0 }) ? `${host_ip}:${mapping}` : mapping;
  const [before, after] = [
    details.ports.map(({ address, mapping }) => portText(address, mapping)),
    (service.ports ?? []).map(({ host_ip = '', published = '', target, protocol = 'tcp' }) =>
      portText(host_ip, `${published}:${target}/${protocol}`),
    ),
  ].map((ports) => listOf([...new Set(ports)], Infinity) || 'none');
  const added = (service.volumes ?? []).filter((mount) => mount.type !== 'tmpfs' && !mountedAs(container, mount));
  return [
    !hasSameCommand && 'its command or entrypoint changes',
    before !== after && `ports: ${before} -> ${after}`,
    added.length > 0 && `new mounts: ${listOf(added.map(({ target }) => target))}`,
    details.writtenDirectories.length > 0 &&
      `files outside its volumes are discarded, in ${listOf(details.writtenDirectories)}`,
  ];
}
