// What a controller has created for an object.
import type * as api from '../../api/index.js';
import { ignoreMissing } from '../../base/index.js';
import { OWNER_LABEL } from '../../features/coordination/model/labels.js';
import type { CallOptions } from '../../rpc/index.js';
import * as kinds from './kinds.js';
import type { Manager } from './manager.js';
import { removeObject } from './writes.js';

interface Owned {
  readonly kind: Parameters<typeof removeObject>[1];
  readonly id: string;
  readonly owner: string;
}

/** The value of the owner's label. */
export function ownerOf(kind: string, id: string, name: string): string {
  return `${encodeURIComponent(kind)}/${id}/${name}`;
}

export function idInOwner(owner: string): { readonly id: string; readonly name: string } {
  const [, id = '', ...name] = owner.split('/');
  return { id, name: name.join('/') };
}

/** The objects of a kind that own something, or did so before they were removed. */
export async function listOwners(manager: Manager, kind: string): Promise<ReadonlySet<string>> {
  const owners = (await listOwned(manager, '')).map(({ owner }) => owner);
  return new Set(owners.filter((owner) => owner.startsWith(`${encodeURIComponent(kind)}/`)));
}

/** Removes all that it can. Throws the first refusal, such as that of a network whose tasks have not ended yet. */
export async function removeOwned(manager: Manager, owner: string): Promise<void> {
  const errors: unknown[] = [];
  for (const { kind, id } of await listOwned(manager, owner)) {
    await removeObject(manager, kind, id)
      .catch(ignoreMissing)
      .catch((error: unknown) => errors.push(error));
  }
  if (errors.length > 0) throw errors[0];
}

/**
 * Services come before what they use.
 * @param owner empty for any.
 */
async function listOwned(manager: Manager, owner: string): Promise<readonly Owned[]> {
  const { control } = manager;
  const filters = { labels: { [OWNER_LABEL]: owner } };
  const of = async <M extends kinds.Stored>(
    kind: Owned['kind'] & Pick<kinds.Kind<M>, 'list' | 'labelsOf'>,
  ): Promise<readonly Owned[]> => {
    const objects = await manager.ask((call) => kind.list(filters, call));
    const all = objects.map((object) => ({ kind, id: object.id, owner: kind.labelsOf(object)?.[OWNER_LABEL] ?? '' }));
    return all.filter((one) => one.owner !== '' && (owner === '' || one.owner === owner));
  };
  const lists = await Promise.all([
    of(kinds.serviceKind(control)),
    of<api.Resource>({
      name: 'resource',
      table: 'resource',
      labelsOf: ({ annotations }) => annotations?.labels,
      list: async (_filters, call) => (await control.listResources({ filters }, call)).resources,
      remove: (resourceId: string, call: CallOptions) => control.removeResource({ resourceId }, call),
    }),
    of(kinds.secretKind(control)),
    of(kinds.configKind(control)),
    of(kinds.networkKind(control)),
    of(kinds.volumeKind(control)),
  ]);
  return lists.flat();
}
