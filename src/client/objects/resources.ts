// Resources as users see them: with the name that they were given, and a status beside their labels.
import * as api from '../../api/index.js';
import { isObject, readJson } from '../../base/index.js';
import { STATUS_LABEL } from '../../features/coordination/model/labels.js';
import { isErrorOfKind, type CallOptions } from '../../rpc/index.js';
import { TABLE_NAMES } from '../../store/tables.js';
import { ClientError } from '../types.js';
import type { Complete, Control } from './kinds.js';
import { toPlain } from './to-plain.js';
import type { ResourceStatus } from './types.js';
import { isNameTaken } from './writes.js';

/** A resource has no spec. The request that creates it has the same fields as one would. */
type Spec = api.CreateResourceRequest;

export function resourceKind(control: Control, kind: string): Complete<api.Resource, Spec> {
  if (typeof kind !== 'string' || kind === '' || TABLE_NAMES.some((table) => table === kind)) {
    const text = `resources: give the name of your kind, which is none of ${TABLE_NAMES.join(', ')}`;
    throw new ClientError('refused', text);
  }
  const bothForms = (names: string[] = []) => names.flatMap((name) => [name, api.nameWithKind(kind, name)]);
  return {
    name: kind,
    table: 'resource',
    specSchema: api.CreateResourceRequestSchema,
    plain: (resource) => {
      const status = statusOf(resource);
      const plain = toPlain(api.ResourceSchema, { ...resource, annotations: shownAnnotations(resource) });
      return status === undefined ? plain : { ...plain, status };
    },
    specOf: (resource) =>
      api.create(api.CreateResourceRequestSchema, {
        annotations: shownAnnotations(resource),
        payload: resource.payload,
      }),
    withSpec: (resource = api.create(api.ResourceSchema, { kind }), spec) => withSpec(resource, spec),
    nameOf: api.nameInKind,
    labelsOf: ({ annotations }) => annotations?.labels,
    has: (resource) => resource.kind === kind,
    get: async (resourceId, call) => (await control.getResource({ resourceId }, call)).resource,
    list: async ({ names, namePrefixes, labels = {} }, call) => {
      const filters = { kind, names: bothForms(names), namePrefixes: bothForms(namePrefixes), labels };
      return (await control.listResources({ filters }, call)).resources;
    },
    create: (spec, call) => createResource(control, { ...spec, kind }, call),
    update: (old, spec, call) => storeResource(control, withSpec(old, spec), call),
    remove: (resourceId, call) => control.removeResource({ resourceId }, call),
  };
}

export function statusOf({ annotations }: api.Resource): ResourceStatus | undefined {
  const text = annotations?.labels[STATUS_LABEL];
  const status = text === undefined ? undefined : readJson(text);
  return isObject(status) ? { ...status, isCurrent: status['isCurrent'] === true } : undefined;
}

export function withStatus(resource: api.Resource, status: ResourceStatus | undefined): api.Resource {
  const { annotations } = resource;
  if (annotations === undefined || status === undefined) return resource;
  const labels = { ...annotations.labels, [STATUS_LABEL]: JSON.stringify(status) };
  return { ...resource, annotations: { ...annotations, labels } };
}

export async function storeResource(control: Control, changed: api.Resource, call: CallOptions) {
  const { id: resourceId, meta, annotations, payload } = changed;
  const request = { resourceId, resourceVersion: meta?.version, annotations, payload };
  return (await control.updateResource(request, call)).resource;
}

function shownAnnotations(resource: api.Resource): api.Annotations | undefined {
  if (resource.annotations === undefined) return undefined;
  const { [STATUS_LABEL]: _status, ...labels } = resource.annotations.labels;
  return { ...resource.annotations, name: api.nameInKind(resource), labels };
}

/** It keeps its stored name, and its status, which is outdated then. */
function withSpec(old: api.Resource, spec: Spec | undefined): api.Resource {
  const given = spec?.annotations;
  const hasSameName = given !== undefined && given.name === api.nameInKind(old);
  const annotations = hasSameName ? { ...given, name: old.annotations?.name ?? '' } : given;
  const status = statusOf(old);
  return withStatus({ ...old, annotations, payload: spec?.payload }, status && { ...status, isCurrent: false });
}

/** The first resource of a kind also creates its extension. */
async function createResource(control: Control, spec: Spec, call: CallOptions): Promise<api.Resource | undefined> {
  try {
    return (await control.createResource(spec, call)).resource;
  } catch (error) {
    if (!isErrorOfKind(error, 'undeclared-kind')) throw error;
  }
  // The terms belong to the write of the resource.
  const { headers: _terms, ...withoutTerms } = call;
  await control.createExtension({ annotations: { name: spec.kind } }, withoutTerms).catch((error: unknown) => {
    if (!isNameTaken(error)) throw error;
  });
  return (await control.createResource(spec, call)).resource;
}
