import { AnySchema, type Any } from '@bufbuild/protobuf/wkt';
import { Option } from 'commander';

import { create, AnnotationsSchema, ExtensionSchema, ResourceSchema, type Resource } from '../../../api/index.js';
import { Code, humanSize, SwarmError } from '../../../base/index.js';
import { forEach } from '../each.js';
import { labelOptions, pairsOption, type Noun, type Program } from '../program.js';
import { ago } from '../render/human.js';
import { entry, pairs, renderPage, section } from '../render/page.js';
import type { Column } from '../render/table.js';
import { resolve } from '../../../features/resolve.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { changeLabels, parseLabels, type LabelFlags } from '../values/pairs.js';

/** Size limit of a payload. A larger one does not fit into a transaction. */
const PAYLOAD_BYTES_MAX = 1_048_576;

const COLUMNS: readonly Column[] = [
  { title: 'ID', weight: 2, widthMin: 12 },
  { title: 'Name', weight: 4, widthMin: 8 },
  { title: 'Kind', weight: 3, widthMin: 8 },
  { title: 'Size', weight: 1 },
  { title: 'Created', weight: 3 },
];

interface CreateExtensionFlags {
  readonly description?: string;
  readonly label?: readonly string[];
}

interface PayloadFlags {
  readonly file?: string;
  readonly payloadType?: string;
}

interface CreateFlags extends PayloadFlags {
  readonly kind: string;
  readonly label?: readonly string[];
}

const PAYLOAD_OPTIONS: readonly Option[] = [
  new Option('-f, --file <file>', 'read the payload from this file (-: standard input)'),
  new Option('--payload-type <url>', 'type of the payload, as a URL'),
];

/**
 * Adds the commands for extensions, which declare kinds of resources. There is no `ls`, because the Control service
 * cannot list them.
 */
export function addExtensionCommands(program: Program): void {
  const noun = program.noun('extension', 'Manage custom resource kinds');
  noun.command<CreateExtensionFlags>(
    {
      usage: 'create <name>',
      description: 'Declare a kind of resource',
      options: [
        new Option('--description <text>', 'description of the extension'),
        pairsOption('--label <list>', 'labels (key=value)'),
      ],
    },
    async (session, [name = ''], { description = '', label = [] }) => {
      const annotations = { name, labels: parseLabels('--label', label) };
      const { extension } = await session.control.createExtension({ annotations, description }, session.call);
      if (extension === undefined) throw answeredNothing('extension');
      await session.printObject(ExtensionSchema, extension, async () => extension.id);
    },
  );
  noun.command({ usage: 'inspect <id>', description: 'Show an extension' }, async (session, [extensionId = '']) => {
    const { extension } = await session.control.getExtension({ extensionId }, session.call);
    if (extension === undefined) throw answeredNothing('extension');
    await session.printObject(ExtensionSchema, extension, async () =>
      renderPage([
        ...entry(0, 'ID', extension.id),
        ...entry(0, 'Name', extension.annotations?.name),
        ...entry(0, 'Description', extension.description),
        ...section(0, 'Labels', pairs(1, extension.annotations?.labels ?? {})),
        ...entry(0, 'Created', ago(extension.meta?.createdAt, session.clock.nowMs())),
      ]),
    );
  });
  noun.command({ usage: 'remove <ids...>', aliases: ['rm'], description: 'Remove extensions' }, (session, given) =>
    forEach(session, given, async (extensionId) => {
      await session.control.removeExtension({ extensionId }, session.call);
      await session.print(extensionId);
    }),
  );
}

export function addResourceCommands(program: Program): void {
  const noun = program.noun('resource', 'Manage custom resources');
  noun.command<CreateFlags>(
    {
      usage: 'create <name>',
      description: 'Create a resource',
      options: [
        new Option('--kind <extension>', 'name of the extension').makeOptionMandatory(),
        ...PAYLOAD_OPTIONS,
        pairsOption('--label <list>', 'labels (key=value)'),
      ],
    },
    async (session, [name = ''], flags) => {
      const annotations = { name, labels: parseLabels('--label', flags.label ?? []) };
      const payload = await readPayload(session, flags);
      const request = { annotations, kind: flags.kind, ...(payload === undefined ? {} : { payload }) };
      const { resource } = await session.control.createResource(request, session.call);
      if (resource === undefined) throw answeredNothing('resource');
      await session.printObject(ResourceSchema, resource, async () => resource.id);
    },
  );
  noun.command<{ readonly quiet?: boolean; readonly kind?: string }>(
    {
      usage: 'ls',
      aliases: ['list'],
      description: 'List resources',
      options: [
        new Option('-q, --quiet', 'show ids only'),
        new Option('--kind <extension>', 'only resources of this kind'),
      ],
    },
    async (session, _args, { quiet, kind = '' }) => {
      const { resources: objects } = await session.control.listResources({ filters: { kind } }, session.call);
      const rows = async (): Promise<readonly (readonly string[])[]> => objects.map((one) => row(session, one));
      await session.printList({ schema: ResourceSchema, objects, columns: COLUMNS, rows }, quiet === true);
    },
  );
  addResourceChanges(noun);
}

function addResourceChanges(noun: Noun): void {
  noun.command({ usage: 'inspect <resource>', description: 'Show a resource' }, async (session, [given = '']) => {
    const resource = await resolve(session, 'resource', given);
    await session.printObject(ResourceSchema, resource, async () => page(session, resource));
  });
  noun.command<PayloadFlags & LabelFlags>(
    {
      usage: 'update <resource>',
      description: 'Change the payload or the labels of a resource',
      options: [...PAYLOAD_OPTIONS, ...labelOptions()],
    },
    (session, [given = ''], flags) => update(session, given, flags),
  );
  noun.command({ usage: 'remove <resources...>', aliases: ['rm'], description: 'Remove resources' }, (session, given) =>
    forEach(session, given, async (one) => {
      const { id: resourceId } = await resolve(session, 'resource', one);
      await session.control.removeResource({ resourceId }, session.call);
      await session.print(one);
    }),
  );
}

async function update(session: Session, given: string, flags: PayloadFlags & LabelFlags): Promise<void> {
  const changesLabels = flags.label !== undefined || flags.labelAdd !== undefined || flags.labelRm !== undefined;
  const payload = await readPayload(session, flags);
  if (!changesLabels && payload === undefined) {
    throw new UsageError('resource update: nothing to change; use --file, --label, --label-add or --label-rm');
  }
  const { id: resourceId, meta, annotations: old } = await resolve(session, 'resource', given);
  const present = old ?? create(AnnotationsSchema);
  const annotations = { ...present, labels: changeLabels(present.labels, flags) };
  const request = {
    resourceId,
    resourceVersion: meta?.version,
    ...(changesLabels ? { annotations } : {}),
    ...(payload === undefined ? {} : { payload }),
  };
  const { resource } = await session.control.updateResource(request, session.call);
  if (resource === undefined) throw answeredNothing('resource');
  await session.printObject(ResourceSchema, resource, async () => resource.id);
}

async function readPayload({ terminal }: Session, { file, payloadType = '' }: PayloadFlags): Promise<Any | undefined> {
  if (file === undefined) {
    if (payloadType !== '') throw new UsageError('--payload-type: only valid with --file');
    return undefined;
  }
  const value =
    file === '-' ? await terminal.readInput(PAYLOAD_BYTES_MAX) : await terminal.readFile(file, PAYLOAD_BYTES_MAX);
  return create(AnySchema, { typeUrl: payloadType, value });
}

function row({ clock }: Session, { id, meta, annotations, kind, payload }: Resource): readonly string[] {
  const size = humanSize(BigInt(payload?.value.length ?? 0));
  return [id, annotations?.name ?? '', kind, size, ago(meta?.createdAt, clock.nowMs())];
}

function page({ clock }: Session, { id, meta, annotations, kind, payload }: Resource): string {
  return renderPage([
    ...entry(0, 'ID', id),
    ...entry(0, 'Name', annotations?.name),
    ...entry(0, 'Kind', kind),
    ...section(0, 'Labels', pairs(1, annotations?.labels ?? {})),
    ...entry(0, 'Created', ago(meta?.createdAt, clock.nowMs())),
    ...entry(0, 'Updated', ago(meta?.updatedAt, clock.nowMs())),
    ...entry(0, 'Payload type', payload?.typeUrl),
    ...entry(0, 'Payload size', humanSize(BigInt(payload?.value.length ?? 0))),
  ]);
}

function answeredNothing(what: string): SwarmError {
  return new SwarmError(Code.INTERNAL, `the manager answered without a ${what}`);
}
