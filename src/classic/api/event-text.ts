import { Filters, printJson } from '../../engine-api/index.js';
import type { ClusterEvent } from '../model/index.js';
import { matchesLabels } from './pattern.js';
import { repositoryOf } from './image-list.js';

/** Types of objects by which events can be filtered: `container=web`. */
const KINDS = ['config', 'container', 'daemon', 'network', 'plugin', 'secret', 'service', 'volume'];
const KEYS = [...KINDS, 'event', 'image', 'label', 'node', 'scope', 'type'];

interface Message {
  readonly from?: string;
  readonly scope?: string;
  readonly Actor?: { readonly ID?: string; readonly Attributes?: Readonly<Record<string, string>> };
}

/** One line of `GET /events`: the engine's event, and which engine it came from. */
export function eventLine({ engine: { view }, message }: ClusterEvent): string {
  const { from = '', Actor } = message as Message;
  const node = { Name: view.name, Id: view.id, Addr: view.addr, Ip: view.ip };
  const Attributes = {
    ...Actor?.Attributes,
    'node.name': view.name,
    'node.id': view.id,
    'node.addr': view.addr,
    'node.ip': view.ip,
  };
  return `${printJson({ ...message, from: `${from} node:${view.name}`, Actor: { ID: '', ...Actor, Attributes }, node })}\n`;
}

/** Parses the filters of events. @throws for one that does not exist. */
export function readEventFilters(query: URLSearchParams): Filters {
  return Filters.parse(query, KEYS);
}

/** Whether an event passes the filters. Names and ids of objects may be abbreviated, except those of images. */
export function passesFilters(filters: Filters, event: ClusterEvent): boolean {
  const { scope = 'local', Actor } = event.message as Message;
  const attributes = Actor?.Attributes ?? {};
  const { name = '' } = attributes;
  const { view } = event.engine;
  // The actions of execs and health checks have a suffix after a colon.
  const [action = ''] = event.action.split(':');
  return (
    filters.allows('event', (value) => value === event.action || value === action) &&
    filters.allows('type', (value) => value === event.type) &&
    filters.allows('scope', (value) => value === scope) &&
    filters.allows('node', (value) => value === view.name || value === view.id) &&
    filters.allows('image', (value) => imageNames(event, attributes).includes(value)) &&
    matchesLabels(filters.get('label'), attributes) &&
    KINDS.filter((kind) => filters.has(kind)).every(
      (kind) =>
        kind === event.type &&
        filters.allows(
          kind,
          (value) => event.objectId.startsWith(value) || name.startsWith(value.replace(`${view.name}/`, '')),
        ),
    )
  );
}

function imageNames({ type, objectId }: ClusterEvent, attributes: Readonly<Record<string, string>>): readonly string[] {
  const name = (type === 'image' ? attributes['name'] : attributes['image']) ?? '';
  const names = type === 'image' ? [objectId, name] : [name];
  return names.filter((text) => text !== '').flatMap((text) => [text, repositoryOf(text)]);
}
