import { equals } from '@bufbuild/protobuf';
import { Option } from 'commander';

import {
  create,
  AnnotationsSchema,
  VolumeSchema,
  VolumeSecretSchema,
  VolumeSpec_VolumeAvailability,
  VolumeSpecSchema,
  nameOf,
  volumeState,
  type VolumeSecret,
  type VolumeSpec,
} from '../../../api/index.js';
import { Code, SwarmError, compareTexts, cutAt } from '../../../base/index.js';
import { forEach } from '../each.js';
import { nodeNames } from '../names.js';
import { availabilityWord, volumePage } from '../pages/volume.js';
import { labelOptions, listOption, pairsOption, repeatedOption, type Noun, type Program } from '../program.js';
import { renderPage } from '../render/page.js';
import type { Column } from '../render/table.js';
import { resolve } from '../../../features/resolve.js';
import type { Session } from '../session.js';
import { badValue, UsageError } from '../usage-error.js';
import { parseChoice } from '../values/choice.js';
import { changeLabels, parseLabels, withLabels, type LabelFlags } from '../values/pairs.js';
import {
  AVAILABILITIES,
  volumeAccessMode,
  volumeCapacity,
  volumeDriver,
  volumeTopology,
  type VolumeFlags,
} from '../values/volume.js';

interface CreateFlags extends VolumeFlags {
  readonly label?: readonly string[];
  readonly group?: string;
  readonly secret?: readonly string[];
  readonly availability: string;
}

interface UpdateFlags extends LabelFlags {
  readonly availability?: string;
}

const COLUMNS: readonly Column[] = [
  { title: 'ID', weight: 2, widthMin: 12 },
  { title: 'Name', weight: 5, widthMin: 8 },
  { title: 'Group', weight: 1 },
  { title: 'Driver', weight: 3 },
  { title: 'Availability', weight: 2 },
  { title: 'State', weight: 4 },
  { title: 'Nodes', weight: 2 },
];

const SETTERS: readonly (readonly [command: string, description: string, to: VolumeSpec_VolumeAvailability])[] = [
  ['activate', 'Make volumes available to tasks', VolumeSpec_VolumeAvailability.ACTIVE],
  ['pause', 'Stop assigning volumes to new tasks; running tasks keep them', VolumeSpec_VolumeAvailability.PAUSE],
  ['drain', 'Detach volumes, and replace the tasks that use them', VolumeSpec_VolumeAvailability.DRAIN],
];

export function addVolumeCommands(program: Program): void {
  const noun = program.noun(
    'volume',
    'Cluster volumes of CSI plugins; for the volumes of a project, see swarmctl data',
  );
  addReaders(noun);
  addCreate(noun);
  for (const [command, description, availability] of SETTERS) {
    noun.command({ usage: `${command} <volumes...>`, description }, (session, volumes) =>
      forEach(session, volumes, (given) => changeVolume(session, given, (spec) => ({ ...spec, availability }))),
    );
  }
  addUpdate(noun);
  noun.command<{ readonly force?: boolean }>(
    {
      usage: 'remove <volumes...>',
      aliases: ['rm'],
      description: 'Delete volumes and their data',
      options: [
        new Option(
          '-f, --force',
          'remove them from the swarm immediately, even if in use; their storage stays as it is',
        ),
      ],
    },
    (session, volumes, flags) =>
      forEach(session, volumes, async (given) => {
        const { id } = await resolve(session, 'volume', given);
        await session.control.removeVolume({ volumeId: id, force: flags.force === true }, session.call);
        await session.print(given);
      }),
  );
}

function addCreate(noun: Noun): void {
  noun.command<CreateFlags>(
    {
      usage: 'create <name>',
      description: 'Create a volume',
      options: [
        new Option('-d, --driver <name>', 'CSI plugin that provisions the volume'),
        listOption('-o, --opt <list>', 'options of the driver (key=value)'),
        pairsOption('--label <list>', 'labels (key=value)'),
        new Option('--group <name>', 'tasks can ask for any volume of a group'),
        new Option('--type <type>', 'mount (a directory) or block (a device)').default('mount'),
        new Option('--fs-type <name>', 'file system to mount'),
        listOption('--mount-flag <list>', 'mount flags'),
        new Option('--scope <scope>', 'how many nodes may use it at a time: single or multi').default('single'),
        new Option('--sharing <sharing>', 'sharing mode: none, readonly, onewriter or all').default('none'),
        new Option('--availability <word>', 'active, pause or drain').default('active'),
        new Option('--required-bytes <size>', 'minimum capacity, such as 10g'),
        new Option('--limit-bytes <size>', 'maximum capacity'),
        repeatedOption('--secret <key=secret>', 'secret that the driver needs; may be repeated'),
        repeatedOption('--topology-required <segments>', 'topology that it must be accessible from: region=r1,zone=z1'),
        repeatedOption('--topology-preferred <segments>', 'preferred topologies, in order'),
      ],
    },
    async (session, [name = ''], flags) => {
      const spec = newVolumeSpec(name, flags);
      const secrets = await secretsOf(session, flags.secret ?? []);
      const { volume } = await session.control.createVolume({ spec: { ...spec, secrets } }, session.call);
      if (volume === undefined) throw new SwarmError(Code.INTERNAL, 'the manager answered without a volume');
      await session.printObject(VolumeSchema, volume, async () => volume.id);
    },
  );
}

function addUpdate(noun: Noun): void {
  noun.command<UpdateFlags>(
    {
      usage: 'update <volume>',
      description: 'Change the labels or the availability of a volume',
      options: [new Option('--availability <word>', 'active, pause or drain'), ...labelOptions()],
    },
    async (session, [given = ''], flags) => {
      const { availability: word, label, labelAdd, labelRm } = flags;
      if ([word, label, labelAdd, labelRm].every((value) => value === undefined)) {
        throw new UsageError(
          'volume update: nothing to change; use --availability, --label, --label-add or --label-rm',
        );
      }
      changeLabels({}, flags);
      const availability = word === undefined ? {} : { availability: availabilityOf(word) };
      await changeVolume(session, given, (spec) => ({ ...withLabels(spec, flags), ...availability }));
    },
  );
}

function addReaders(noun: Noun): void {
  noun.command<{ readonly quiet?: boolean }>(
    {
      usage: 'ls',
      aliases: ['list'],
      description: 'List cluster volumes',
      options: [new Option('-q, --quiet', 'show ids only')],
    },
    (session, _args, flags) => list(session, flags.quiet === true),
  );
  noun.command(
    { usage: 'inspect <volume>', description: 'Show a volume and where it is' },
    async (session, [given = '']) => {
      const volume = await resolve(session, 'volume', given);
      await session.printObject(VolumeSchema, volume, async () => {
        const nodes = await nodeNames(
          session,
          volume.publishStatus.map(({ nodeId }) => nodeId),
        );
        return renderPage(volumePage(volume, nodes, session.clock.nowMs()));
      });
    },
  );
}

async function list(session: Session, quiet: boolean): Promise<void> {
  const { volumes } = await session.control.listVolumes({}, session.call);
  const objects = volumes.toSorted((a, b) => compareTexts(nameOf(a), nameOf(b)));
  const rows = async (): Promise<readonly (readonly string[])[]> => {
    const nodes = await nodeNames(
      session,
      objects.flatMap(({ publishStatus }) => publishStatus.map(({ nodeId }) => nodeId)),
    );
    return objects.map((volume) => [
      volume.id,
      nameOf(volume),
      volume.spec?.group ?? '',
      volume.spec?.driver?.name ?? '',
      availabilityWord(volume.spec),
      volumeState(volume),
      volume.publishStatus.map(({ nodeId }) => nodes.get(nodeId) ?? nodeId).join(', '),
    ]);
  };
  await session.printList({ schema: VolumeSchema, objects, columns: COLUMNS, rows }, quiet);
  if (objects.length === 0 && !quiet && !session.flags.json) {
    await session.report.note('this lists only CSI volumes; for the volumes of your stacks, run: swarmctl data ls');
  }
}

/**
 * The spec of a new volume, without its secrets.
 * @throws UsageError that names the flag.
 */
export function newVolumeSpec(name: string, flags: CreateFlags): VolumeSpec {
  const capacityRange = volumeCapacity(flags);
  const topology = volumeTopology(flags);
  return create(VolumeSpecSchema, {
    annotations: create(AnnotationsSchema, { name, labels: parseLabels('--label', flags.label ?? []) }),
    group: flags.group ?? '',
    driver: volumeDriver(flags),
    accessMode: volumeAccessMode(flags),
    availability: availabilityOf(flags.availability),
    ...(capacityRange === undefined ? {} : { capacityRange }),
    ...(topology === undefined ? {} : { AccessibilityRequirements: topology }),
  });
}

function secretsOf(session: Session, given: readonly string[]): Promise<VolumeSecret[]> {
  return Promise.all(
    given.map(async (text) => {
      const [key, name] = cutAt(text, '=');
      if (key === '' || name === undefined) throw badValue('--secret', text, 'write key=secret');
      return create(VolumeSecretSchema, { key, secret: (await resolve(session, 'secret', name)).id });
    }),
  );
}

function availabilityOf(text: string): VolumeSpec_VolumeAvailability {
  return parseChoice('--availability', text, AVAILABILITIES);
}

async function changeVolume(session: Session, given: string, change: (spec: VolumeSpec) => VolumeSpec): Promise<void> {
  const volume = await resolve(session, 'volume', given);
  const present = volume.spec ?? create(VolumeSpecSchema);
  const spec = change(present);
  if (equals(VolumeSpecSchema, present, spec)) {
    await session.report.note(`volume ${given}: nothing to change`);
    return;
  }
  await session.control.updateVolume({ volumeId: volume.id, volumeVersion: volume.meta?.version, spec }, session.call);
  await session.print(given);
}
