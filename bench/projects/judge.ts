import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';

import { PLACEHOLDER } from '../../src/features/folders/model/folder-names.js';
import { isJob, namedServicesOf, type NamedService, type Project } from '../../src/features/compose/model/project.js';
import { inside, type Machine } from '../../test/support/installation/machines.js';
import type { Viewpoint } from '../../test/support/networks/probes.js';
import { OWN_PORT, tcpPortsOf } from './stand-ins.js';

export interface Scene {
  readonly stack: string;
  readonly nodes: readonly Machine[];
  /** A machine that is no node. */
  readonly outside: Viewpoint;
  /** The project's folder there. */
  readonly checkout: string;
}

interface Container extends NamedService {
  readonly node: Machine;
  readonly view: Viewpoint;
  /** Its file system, as this machine sees it. */
  readonly root: string;
}

/** What does not work as under Compose. It reads containers and asks from outside, and never reads a spec. */
export async function faultsOf(project: Project, scene: Scene): Promise<readonly string[]> {
  const servers = namedServicesOf(project).filter((member) => !isJob(member) && member.service.deploy?.replicas !== 0);
  const found = await Promise.all(servers.map((member) => containerOf(member, scene)));
  const containers = found.filter((one) => one !== undefined);
  const faults = servers.flatMap(({ name }, at) => (found[at] === undefined ? `${name} has no container` : []));
  for (const container of containers) {
    const own = [
      ...(await closedPorts(container, scene)),
      ...(await unreached(container, containers)),
      ...missingFiles(container, scene),
      ...parted(container, containers),
    ];
    faults.push(...own.map((fault) => `${container.name} ${fault}`));
  }
  return faults;
}

async function containerOf(member: NamedService, { stack, nodes }: Scene): Promise<Container | undefined> {
  const label = [`com.docker.swarm.service.name=${stack}_${member.name.replaceAll('.', '-')}`];
  const path = `/containers/json?filters=${encodeURIComponent(JSON.stringify({ label }))}`;
  for (const node of nodes) {
    const [first] = await node.engine.engine.json<readonly { Id: string }[]>('GET', path);
    if (first === undefined) continue;
    const view = await inside(node, first.Id);
    return { ...member, node, view, root: view.netns.replace('ns/net', 'root') };
  }
  return undefined;
}

async function closedPorts(container: Container, { outside }: Scene): Promise<readonly string[]> {
  const { node, service } = container;
  const faults: string[] = [];
  for (const { host_ip = '', published, target } of tcpPortsOf(container)) {
    const port = service.network_mode === 'host' ? target : published;
    const [view, address] = host_ip.startsWith('127.') ? [node.view, host_ip] : [outside, node.address];
    if (port !== undefined && !(await answers(view, `${address}:${port}`))) faults.push(`does not answer at ${port}`);
  }
  return faults;
}

async function unreached({ service, view }: Container, all: readonly Container[]): Promise<readonly string[]> {
  const sharesNetwork = ({ service: other }: Container): boolean =>
    Object.keys(other.networks ?? {}).some((key) => key in (service.networks ?? {}));
  const needed = all.filter((other) => other.name in (service.depends_on ?? {}) && sharesNetwork(other));
  const reached = await Promise.all(needed.map(({ name }) => answers(view, `${name}:${OWN_PORT}`)));
  return needed.flatMap(({ name }, at) => (reached[at] === true ? [] : `does not reach ${name}`));
}

async function answers(view: Viewpoint, place: string): Promise<boolean> {
  return (await view.output(`timeout 5 wget -Y off -qO- http://${place}/passwd`)).includes('root');
}

/** The files of the project that a container should see, and does not. */
function missingFiles({ service, root }: Container, { checkout }: Scene): readonly string[] {
  const mounts = service.volumes ?? [];
  return mounts.flatMap(({ type, source = '', target }) => {
    if (type !== 'bind' || !`${source}/`.startsWith(`${checkout}/`) || !existsSync(source)) return [];
    const isCovered = (path: string): boolean =>
      mounts.some((other) => other.target.length > target.length && `${target}${path}/`.startsWith(`${other.target}/`));
    const lacks = (path: string): boolean =>
      !existsSync(root + target + path) || !readFileSync(root + target + path).equals(readFileSync(source + path));
    const lacking = filesAt(source).find((path) => !isCovered(path) && !PLACEHOLDER.test(path) && lacks(path));
    return lacking === undefined ? [] : `lacks ${target}${lacking}`;
  });
}

function filesAt(source: string): readonly string[] {
  if (!statSync(source).isDirectory()) return [''];
  const entries = readdirSync(source, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return entries.map(({ parentPath, name }) => `${parentPath}/${name}`.slice(source.length));
}

/** Containers that share writable files, a network namespace or the engine must have one node. */
function parted({ service, node, view }: Container, all: readonly Container[]): readonly string[] {
  const written = (service.volumes ?? []).flatMap(({ source, read_only }) =>
    read_only === true ? [] : (source ?? []),
  );
  const readsEngine = service.volumes?.some(({ source }) => source?.endsWith('/docker.sock')) === true;
  const isJoined = (other: Container): boolean =>
    readsEngine ||
    (other.service.volumes ?? []).some(({ source = '' }) => written.includes(source) && !isSingleFile(source));
  const owner = all.find(({ name }) => service.network_mode === `service:${name}`);
  return [
    ...all.flatMap((other) => (other.node !== node && isJoined(other) ? `runs apart from ${other.name}` : [])),
    ...(owner && statSync(owner.view.netns).ino !== statSync(view.netns).ino ? [`is outside ${owner.name}`] : []),
  ];
}

function isSingleFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() === true;
}
