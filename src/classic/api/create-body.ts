import { isObject } from '../../base/index.js';
import { ApiError } from '../../engine-api/index.js';
import type { CreateBody } from '../cluster/types.js';

type Kind = 'a text' | 'a number' | 'an object' | 'a list of strings' | 'an object of strings';

/** The fields that placement reads, with their types. Engines check the others. */
const KINDS: Readonly<Record<string, Kind>> = {
  Image: 'a text',
  Env: 'a list of strings',
  Labels: 'an object of strings',
  ExposedPorts: 'an object',
  HostConfig: 'an object',
  'HostConfig.Memory': 'a number',
  'HostConfig.CpuShares': 'a number',
  'HostConfig.NetworkMode': 'a text',
  'HostConfig.IpcMode': 'a text',
  'HostConfig.PidMode': 'a text',
  'HostConfig.PortBindings': 'an object',
  'HostConfig.Links': 'a list of strings',
  'HostConfig.VolumesFrom': 'a list of strings',
  NetworkingConfig: 'an object',
  'NetworkingConfig.EndpointsConfig': 'an object',
};

const FIELDS = Object.entries(KINDS).map(([path, kind]) => ({ path, keys: path.split('.'), kind }));

/** Checks the body of `POST /containers/create`. @throws ApiError 400 if a field has the wrong type. */
export function readCreateBody(body: Readonly<Record<string, unknown>>): CreateBody {
  for (const { path, keys, kind } of FIELDS) {
    const value = keys.reduce<unknown>((at, key) => (at as Record<string, unknown> | null)?.[key], body);
    if (value != null && !isOf(kind, value)) throw new ApiError('invalid-parameter', `${path}: must be ${kind}`);
  }
  return { ...body, Image: (body['Image'] as string | null | undefined) ?? '' };
}

function isOf(kind: Kind, value: unknown): boolean {
  const isText = (each: unknown): boolean => typeof each === 'string';
  switch (kind) {
    case 'a text':
      return isText(value);
    case 'a number':
      return typeof value === 'number';
    case 'a list of strings':
      return Array.isArray(value) && value.every(isText);
    case 'an object':
      return isObject(value);
    case 'an object of strings':
      return isObject(value) && Object.values(value).every(isText);
  }
}
