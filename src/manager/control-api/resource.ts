import type { Any } from '@bufbuild/protobuf/wkt';

import {
  create,
  nameWithKind,
  ResourceSchema,
  type Annotations,
  type Resource,
  type Version,
} from '../../api/index.js';
import { invalid, newId } from '../../base/index.js';
import { termsIn } from '../../features/coordination/model/write-terms.js';
import { by, type ReadTransaction } from '../../store/index.js';
import { commit, required, written, type ControlContext, type Handlers } from './deps.js';
import { alreadyExists } from './errors.js';
import { anyChoice, choice, commonChoices, hasLabels, oneOf, passing } from './filters.js';

/** Handlers for resources: instances of the kinds that extensions declare. */
export function resourceHandlers(
  control: ControlContext,
): Handlers<'getResource' | 'updateResource' | 'listResources' | 'createResource' | 'removeResource'> {
  return { ...readingHandlers(control), ...changingHandlers(control) };
}

function readingHandlers(control: ControlContext): Handlers<'getResource' | 'listResources'> {
  return {
    getResource: async ({ resourceId }) => {
      if (resourceId === '') throw invalid('resource ID must be present');
      return { resource: control.store.view((tx) => required(tx, 'resource', resourceId)) };
    },
    listResources: async ({ filters }, { signal }) => {
      const kinds = filters === undefined || filters.kind === '' ? [] : [filters.kind];
      const common = commonChoices(filters);
      const named = common.some(({ finders }) => finders.length > 0);
      const finder = named ? anyChoice(common) : anyChoice([choice(kinds, by.resourceKind)]);
      const candidates = control.store.view((tx) => tx.find('resource', finder));
      const resources = await passing(control, signal, candidates, [
        oneOf(kinds, (resource: Resource) => resource.kind),
        hasLabels(filters?.labels, (resource: Resource) => resource.annotations?.labels),
      ]);
      return { resources };
    },
  };
}

function changingHandlers(control: ControlContext): Handlers<'updateResource' | 'createResource' | 'removeResource'> {
  return {
    updateResource: async ({ resourceId, resourceVersion, annotations, payload }, call) => {
      if (resourceId === '' || resourceVersion === undefined) throw invalid('must include ID and version');
      return await commit(control, call, (tx) => {
        const old = required(tx, 'resource', resourceId);
        tx.update('resource', updated(old, resourceVersion, annotations, payload));
        return { resource: written(tx, 'resource', resourceId) };
      });
    },
    createResource: async ({ annotations, kind, payload }, call) => {
      const name = annotations?.name ?? '';
      if (annotations === undefined || name === '') throw invalid('Resource must have a name');
      if (kind === '') throw invalid('Resource must belong to an Extension');
      const id = newId(control.random);
      const resource = create(ResourceSchema, {
        id,
        annotations,
        kind,
        ...(payload === undefined ? {} : { payload }),
      });
      return await commit(control, call, (tx) => {
        if (tx.find('extension', by.name(kind)).length === 0) throw invalid(`Kind ${kind} is not registered`);
        // Only our client names terms. SwarmKit's would not find the resource under another name.
        const stored = freeName(tx, kind, name, termsIn(call.headers) !== undefined);
        if (stored === undefined) throw alreadyExists(`A resource with name ${name} already exists`);
        tx.create('resource', { ...resource, annotations: { ...annotations, name: stored } });
        return { resource: written(tx, 'resource', id) };
      });
    },
    removeResource: async ({ resourceId }, call) => {
      if (resourceId === '') throw invalid('resource ID must be present');
      await commit(control, call, (tx) => {
        required(tx, 'resource', resourceId);
        tx.remove('resource', resourceId);
      });
      return {};
    },
  };
}

/** The name under which a new resource is stored; undefined if its name is taken. */
function freeName(tx: ReadTransaction, kind: string, name: string, mayAddKind: boolean): string | undefined {
  const longer = nameWithKind(kind, name);
  if (tx.find('resource', by.name(longer)).length > 0) return undefined;
  const [holder] = tx.find('resource', by.name(name));
  const looksLonger = name.startsWith(nameWithKind(kind, ''));
  if (mayAddKind && (looksLonger || (holder !== undefined && holder.kind !== kind))) return longer;
  return holder === undefined ? name : undefined;
}

/** Replaces the fields that are given. Unlike for other objects, a stale version is InvalidArgument, as in SwarmKit. */
function updated(
  old: Resource,
  version: Version,
  annotations: Annotations | undefined,
  payload: Any | undefined,
): Resource {
  if (annotations !== undefined && annotations.name !== old.annotations?.name) {
    throw invalid('cannot change resource name');
  }
  if (old.meta?.version?.index !== version.index) throw invalid('update out of sequence');
  return {
    ...old,
    ...(annotations === undefined ? {} : { annotations }),
    ...(payload === undefined ? {} : { payload }),
  };
}
