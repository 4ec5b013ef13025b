import type { Facts, PackageFile } from './machine.js';

const ARCHITECTURES: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64', arm64: 'arm64' };

/** The kind and architecture of a package, from its file name. Undefined if it is not a package. */
export function packageKind(name: string): Pick<PackageFile, 'kind' | 'architecture'> | undefined {
  const [, architecture, ending] = /(?:_([a-z\d]+))?\.(deb|tar\.gz)$/.exec(name) ?? [];
  if (ending === undefined) return undefined;
  const known = Object.values(ARCHITECTURES).includes(architecture ?? '');
  return { kind: ending === 'deb' ? 'deb' : 'tarball', architecture: known ? architecture : undefined };
}

export function architectureOf({ processor }: Pick<Facts, 'processor'>): string | undefined {
  return Object.hasOwn(ARCHITECTURES, processor) ? ARCHITECTURES[processor] : undefined;
}

/** The package for a machine, or why there is none. The kind that is already installed is preferred. */
export function choosePackage(files: readonly PackageFile[], facts: Facts): PackageFile | string {
  const architecture = architectureOf(facts);
  if (architecture === undefined)
    return `its architecture is ${facts.processor}: packages exist for amd64 and arm64 only`;
  const fitting = files.filter((file) => (file.architecture ?? architecture) === architecture);
  const kinds = kindsFor(facts);
  for (const kind of kinds) {
    const found = fitting.filter((file) => file.kind === kind);
    if (found.length > 1) return `several packages match (${namesOf(found)}): name one with --package`;
    if (found[0] !== undefined) return found[0];
  }
  const wanted = kinds.map((kind) => (kind === 'deb' ? '.deb' : '.tar.gz')).join(' or ');
  const have = files.length === 0 ? 'none was found' : `there is only ${namesOf(files)}`;
  return `it needs a package for ${architecture} (${wanted}), and ${have}: make it with "npm run package", or name it with --package`;
}

function kindsFor({ isInDpkg, hasDpkg, installed }: Facts): readonly PackageFile['kind'][] {
  if (isInDpkg) return ['deb'];
  if (!hasDpkg) return ['tarball'];
  return installed === undefined ? ['deb', 'tarball'] : ['tarball', 'deb'];
}

function namesOf(files: readonly PackageFile[]): string {
  return files.map(({ name }) => name).join(', ');
}
