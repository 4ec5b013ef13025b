import {
  containerOfSpec,
  create,
  IMAGE_LABEL,
  imageOfSpec,
  msFromTimestamp,
  nameOf,
  noteNotice,
  PlacementSchema,
  type Notice,
  type Service,
  type ServiceSpec,
  type StackItem,
} from '../../../api/index.js';
import { oneLine, shellWord } from '../../../base/index.js';
import { chooseImage, imageRemarks, type ExactImage, type ImageFacts, type ImageUse } from './image-choice.js';
import { digestOf, isImageOf, plainName } from '../model/image-names.js';

/**
 * Replaces the digest for an image that no registry has: `NODE/FINGERPRINT` of the image that a manager had under the
 * name. It is copied to the container's labels only when it has changed, because that replaces the tasks.
 */
const CONTENT_LABEL = `${IMAGE_LABEL}.content`;

/** @param registryAuth the login that the services with this name have. */
export type FindImage = (use: ImageUse, registryAuth: string) => Promise<ImageFacts>;

/**
 * Gives each service the exact image for the name in its file, whatever image it has now.
 * @param deployed the services that the stack has.
 * @param command how the user calls this program.
 */
export async function withExactImages(
  items: readonly StackItem[],
  deployed: readonly Service[],
  { find, command }: { readonly find: FindImage; readonly command: string },
): Promise<{ readonly items: readonly StackItem[]; readonly messages: readonly Notice[] }> {
  const specs = items.flatMap(({ object }) => (object.case === 'service' ? object.value : []));
  const earlier = new Map(deployed.map((service) => [nameOf(service), service.spec]));
  const holders = holdersByName(deployed);
  const exact = new Map<ServiceSpec, ServiceSpec>();
  const decide = async (name: string, users: readonly ServiceSpec[]): Promise<readonly Notice[]> => {
    const use = useOf(name, users, holders.get(name) ?? []);
    const facts = await find(use, containerOfSpec(users[0]?.task)?.pullOptions?.registryAuth ?? '');
    const chosen = chooseImage(use, facts);
    const renewed = users.flatMap((spec) => {
      const old = earlier.get(serviceName(spec));
      const next = withContent(withImage(spec, chosen, old), facts, old);
      exact.set(spec, next);
      return [undefined, renewalOf(old)].includes(renewalOf(next)) ? [] : serviceName(spec);
    });
    return [...imageRemarks(use, facts, command), ...renewalNotes(name, renewed, command)];
  };
  const groups = [...Map.groupBy(specs, writtenName)].sort(([a], [b]) => (a < b ? -1 : 1));
  const messages = await Promise.all(groups.map(([name, users]) => decide(name, users)));
  return {
    items: items.map((item) => {
      const value = item.object.case === 'service' ? exact.get(item.object.value) : undefined;
      return value === undefined ? item : { ...item, object: { case: 'service', value } };
    }),
    messages: messages.flat().map((notice) => ({ ...notice, text: oneLine(notice.text) })),
  };
}

/**
 * The specs of the deployed services by image name, the most recently changed first. Services whose image was set by
 * hand are left out.
 */
function holdersByName(deployed: readonly Service[]): ReadonlyMap<string, readonly ServiceSpec[]> {
  const holders = deployed
    .toSorted((a, b) => msFromTimestamp(b.meta?.updatedAt) - msFromTimestamp(a.meta?.updatedAt))
    .flatMap(({ spec }) => (spec !== undefined && isImageOf(imageOfSpec(spec.task), writtenName(spec)) ? spec : []));
  return Map.groupBy(holders, writtenName);
}

/**
 * How the stack uses a name. Services that the file no longer gives this name count only if no other service has it, as
 * after a rename.
 */
function useOf(name: string, users: readonly ServiceSpec[], holders: readonly ServiceSpec[]): ImageUse {
  const names = new Set(users.map(serviceName));
  const staying = holders.filter((spec) => names.has(serviceName(spec)));
  const held = (staying.length > 0 ? staying : holders).map(exactImageOf);
  return { name, held, hasNewUser: staying.length < users.length };
}

/** A service that has the image already keeps its spelling and its platforms, so that its tasks stay. */
function withImage(spec: ServiceSpec, chosen: ExactImage, old: ServiceSpec | undefined): ServiceSpec {
  const { task } = spec;
  if (task?.runtime.case !== 'container') return spec;
  const stays = old !== undefined && plainName(imageOfSpec(old.task)) === plainName(chosen.image);
  const { image, platforms } = stays ? exactImageOf(old) : chosen;
  const placement =
    platforms.length === 0
      ? task.placement
      : { ...(task.placement ?? create(PlacementSchema)), platforms: [...platforms] };
  return {
    ...spec,
    task: { ...task, placement, runtime: { case: 'container', value: { ...task.runtime.value, image } } },
  };
}

/**
 * Sets {@link CONTENT_LABEL}. Without a digest, each new task runs whatever its node has under the name, so all tasks
 * are replaced when that changes. Two managers may have different images forever, so only images of the same manager
 * are compared.
 */
function withContent(spec: ServiceSpec, { local }: ImageFacts, old: ServiceSpec | undefined): ServiceSpec {
  const { annotations, task } = spec;
  if (annotations === undefined || task?.runtime.case !== 'container') return spec;
  const container = task.runtime.value;
  if (digestOf(container.image) !== undefined) return spec;
  const earlier = imageOfSpec(old?.task) === container.image ? old : undefined;
  const recorded = earlier?.annotations?.labels[CONTENT_LABEL];
  const [nodeId, fingerprint] = recorded?.split('/') ?? [];
  const isNew = local !== undefined && local.fingerprint !== fingerprint;
  const content = isNew ? `${local.nodeId}/${local.fingerprint}` : recorded;
  const labels = withLabel(container.labels, isNew && local.nodeId === nodeId ? content : renewalOf(earlier));
  return {
    ...spec,
    annotations: { ...annotations, labels: withLabel(annotations.labels, content) },
    task: { ...task, runtime: { case: 'container', value: { ...container, labels } } },
  };
}

function withLabel(labels: Record<string, string>, content: string | undefined): Record<string, string> {
  return content === undefined ? labels : { ...labels, [CONTENT_LABEL]: content };
}

function renewalOf(spec: ServiceSpec | undefined): string | undefined {
  return containerOfSpec(spec?.task)?.labels[CONTENT_LABEL];
}

function renewalNotes(name: string, services: readonly string[], command: string): readonly Notice[] {
  if (services.length === 0) return [];
  const remedy = `other nodes get it by ${command} image push ${shellWord(name)}, or with pull_policy: never`;
  return [
    noteNotice(
      `the tag ${name} has moved on the manager, so ${services.toSorted().join(', ')} get new tasks: ${remedy}`,
    ),
  ];
}

function writtenName({ annotations, task }: ServiceSpec): string {
  return plainName(annotations?.labels[IMAGE_LABEL] ?? imageOfSpec(task));
}

function exactImageOf({ task }: ServiceSpec): ExactImage {
  return { image: imageOfSpec(task), platforms: task?.placement?.platforms ?? [] };
}

function serviceName({ annotations }: ServiceSpec): string {
  return annotations?.name ?? '';
}
