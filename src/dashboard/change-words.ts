import { nameOf, type Service } from '../api/index.js';
import { listOf } from '../base/index.js';
import { serviceChanges, type Stack } from '../features/deployments/manager/index.js';
import type { Change } from '../features/explain/manager/index.js';
import { count, imageName, names } from './model/text.js';
import { changeStep } from './plan-steps.js';

/** Groups of services that a line names, and the services of each. */
const GROUPS_MAX = 3;
const NAMES_MAX = 4;

/** The clients' own notes about an image. On the container, such a label stands for a new build under the same tag. */
const IMAGE_NOTE = /^(container )?label com\.docker\.stack\.image(\.content)?$/;

const REBUILT: Change = { kind: 'changed', title: 'content of the image', topic: 'image', before: '', after: '' };

/** A tag that is a hash of the image's content or of a commit. */
const HASH_TAG = /[:-][0-9a-f]{7,}$/;

/** Topics whose changes can be counted. */
const COUNTED = /^(variable|port|mount|secret|config|network|label)s$/;

const TOPIC_WORDS = new Map([
  ['forced restart', 'restarted'],
  ['update', 'update settings changed'],
  ['rollback', 'rollback settings changed'],
  ['restart', 'restart policy changed'],
]);

/** What happened to a service: in a few words, and one line for each change. */
export interface ServiceWords {
  readonly name: string;
  readonly words: string;
  readonly steps?: readonly string[];
}

export function serviceWords(stack: Stack, before: Service, after: Service): Required<ServiceWords> {
  const name = nameOf(after);
  const changes = userChanges(serviceChanges(stack.names, before, after));
  const words = [...Map.groupBy(changes, ({ topic }) => topic)].map(([topic, alike]) => topicWords(topic, alike));
  return {
    name,
    words: names(words),
    steps: changes.map((change) => `${shortName(stack.name, name)}: ${changeStep(change)}`),
  };
}

/** Such as `web, worker: new build; db: a variable changed`. Empty if nothing has changed. */
export function changesLine(stack: string, services: readonly ServiceWords[]): string {
  const changed = services.filter(({ words }) => words !== '');
  const groups = [...Map.groupBy(changed, ({ words }) => words)].sort(([, a], [, b]) => b.length - a.length);
  const named = groups.slice(0, GROUPS_MAX).map(
    ([words, alike]) =>
      `${listOf(
        alike.map(({ name }) => shortName(stack, name)),
        NAMES_MAX,
      )}: ${words}`,
  );
  const others = groups.slice(GROUPS_MAX).flatMap(([, alike]) => alike).length;
  return [...named, ...(others > 0 ? [count(others, 'more service')] : [])].join('; ');
}

function shortName(stack: string, service: string): string {
  return service.startsWith(`${stack}_`) ? service.slice(stack.length + 1) : service;
}

/** Leaves out what only follows from the image. The image comes first, because it tells versions apart best. */
function userChanges(changes: readonly Change[]): readonly Change[] {
  const isRebuilt = changes.some(({ title, topic }) => topic === 'container labels' && IMAGE_NOTE.test(title));
  const image = changes.find(({ topic }) => topic === 'image') ?? (isRebuilt ? REBUILT : undefined);
  const others = changes.filter(({ title, topic }) => topic !== 'image' && !IMAGE_NOTE.test(title));
  return image === undefined ? others : [image, ...others.filter(({ title }) => title !== 'placement platforms')];
}

function topicWords(topic: string, changes: readonly Change[]): string {
  const { kind, title, before, after } = changes[0] ?? REBUILT;
  if (topic === 'image') return imageWords(imageName(before), imageName(after));
  if (topic === 'replicas') return count(Number(after), 'replica');
  const noun = COUNTED.exec(topic)?.[1];
  if (noun === undefined || title.startsWith('order of')) return TOPIC_WORDS.get(topic) ?? `${topic} changed`;
  const verb = changes.every((change) => change.kind === kind) ? kind : 'changed';
  // Several fields of one port or mount may differ, so only variables and labels have one change each.
  if (changes.length === 1) return `a ${noun} ${verb}`;
  return `${noun === 'variable' || noun === 'label' ? count(changes.length, noun) : topic} ${verb}`;
}

function imageWords(before: string, after: string): string {
  const name = after.replace(/^.*\//, '');
  if (name === '' || HASH_TAG.test(name)) return 'new build';
  return before === after ? `new build of ${name}` : `image ${name}`;
}
