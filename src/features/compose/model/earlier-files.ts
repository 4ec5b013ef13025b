import { posix } from 'node:path';

import type { Config, ConfigReference, SentFolder } from '../../../api/index.js';
import { listedFile } from '../../data/model/sent-files.js';
import { TRACKED_LABEL } from '../../folders/model/labels.js';
import type { EarlierFile, EarlierFiles } from './checkout.js';
import { folderOfVolume, keyOfFile } from '../../folders/model/folder-names.js';
import { containersOfStack, type Bind, type ProjectPaths } from './folder-roots.js';
import { sourceOfPath } from './folder-settings.js';
import { isWithin } from './mounts.js';
import { deployedContainer } from './placement.js';

/** Those of the volumes that the project still mounts. A writable volume takes over the paths of a copy. */
export function earlierInVolumes(
  stack: string,
  folders: readonly SentFolder[],
  binds: readonly Bind[],
  facts: ProjectPaths,
): readonly EarlierFiles[] {
  const named = new Map([...facts.settings].map(([source, { name }]) => [name, source]));
  const placed = folders.flatMap((folder) => {
    const { kind, path } = folderOfVolume(stack, folder.volume) ?? {};
    const source = named.get(folder.volume) ?? (path && sourceOfPath(path, facts));
    const isMounted = source && binds.some((bind) => isWithin(source, bind.source) || isWithin(bind.source, source));
    return isMounted ? { folder, kind, source, isReadOnly: kind === 'copy' } : [];
  });
  const written = placed.filter(({ isReadOnly }) => !isReadOnly);
  return placed.map(({ folder, kind, source, isReadOnly }) => {
    const isFile = folder.isFile && kind !== 'folder' && folder.settings[0]?.path === posix.basename(source);
    const files = folder.settings
      .map((file) => [isFile ? '' : file.path, file] as const)
      .filter(([path]) => !isReadOnly || !written.some((other) => isWithin(posix.join(source, path), other.source)));
    return { source, isReadOnly, folder, files: new Map(files) };
  });
}

/**
 * The deployed configs that stand for the files of each mounted path, by their path from there. A service that was left
 * behind, or that had another name, counts only if no other has them.
 */
export function configsOfBinds(
  stack: string,
  binds: readonly Bind[],
  { site }: ProjectPaths,
): ReadonlyMap<string, readonly (readonly [string, ConfigReference])[]> {
  const all = containersOfStack(stack, site).flatMap(({ configs }) => configs);
  const found = [...Map.groupBy(binds, ({ source }) => source)].map(([source, own]) => {
    const withPath = (reference: ConfigReference) => {
      const steps = reference.target.case === 'file' ? reference.target.value.name.split('/') : [];
      const name = reference.configName.replace(/\.v\d+$/, '');
      const path = steps
        .map((_, at) => steps.slice(at + 1).join('/'))
        .find(
          (end) => name === `${stack}_${keyOfFile(stack, posix.relative(site.directory, posix.join(source, end)))}`,
        );
      return path === undefined ? [] : [[path, reference] as const];
    };
    const active = own.flatMap(({ member }) => deployedContainer(member, site)?.configs ?? []).flatMap(withPath);
    return [source, active.length > 0 ? active : all.flatMap(withPath)] as const;
  });
  return new Map(found.filter(([, references]) => references.length > 0));
}

export function earlierInConfig({ target }: ConfigReference, { spec }: Config): EarlierFile {
  const { mode = 0o644, uid = '', gid = '' } = target.case === 'file' ? target.value : {};
  const [content, tracked] = [spec?.data ?? new Uint8Array(), spec?.annotations?.labels[TRACKED_LABEL]];
  const facts = { mode, uid: Number(uid), gid: Number(gid), ...(tracked && { isTracked: tracked === 'true' }) };
  return { ...listedFile({ path: '', kind: 'file', content, ...facts }), content };
}
