import { Option } from 'commander';

import {
  CAConfigSchema,
  ClusterSpecSchema,
  create,
  isDown,
  onLatest,
  shownNodeName,
  type ClusterSpec,
  type ExternalCA,
  type Node,
} from '../../../api/index.js';
import { counted, listOf } from '../../../base/index.js';
import { certificatesOfFile, privateKeyOfFile } from '../../../ca/pem-files.js';
import { readCluster } from '../../../features/connection.js';
import { awaitRotation, unrotatedNodes } from '../../../features/operator/client/root-rotation.js';
import { repeatedOption, type Noun } from '../program.js';
import { renderJson } from '../render/json.js';
import type { Session } from '../session.js';
import { asUsage, UsageError } from '../usage-error.js';
import { parseDuration } from '../values/duration.js';
import { parseExternalCa, withRootOfFile } from '../values/external-ca.js';

/** Size limit for PEM files. Real ones are far smaller. */
const PEM_BYTES_MAX = 256 * 1024;

interface CaFlags {
  readonly rotate?: boolean;
  readonly caCert?: string;
  readonly caKey?: string;
  readonly externalCa?: readonly string[];
  readonly certExpiry?: string;
  readonly detach?: boolean;
}

/** Flags that need --rotate. */
const CHANGING = ['caCert', 'caKey', 'externalCa', 'certExpiry', 'detach'] as const;

export function addCaCommand(noun: Noun): void {
  noun.command<CaFlags>(
    {
      usage: 'ca',
      description: 'Show the root certificate, or replace it',
      options: [
        new Option('--rotate', 'replace the root: every node gets a new certificate, no task is touched'),
        new Option('--ca-cert <file>', 'the new root (default: one is made)'),
        new Option('--ca-key <file>', 'its key'),
        repeatedOption('--external-ca <ca>', 'service that signs with the new root: protocol=cfssl,url=https://…'),
        new Option('--cert-expiry <duration>', 'validity of node certificates'),
        new Option('-d, --detach', 'do not wait until every node has the new root'),
      ],
    },
    async (session, _args, flags) => {
      if (flags.rotate === true) await rotate(session, flags);
      else if (CHANGING.some((flag) => flags[flag] !== undefined))
        throw new UsageError('cluster ca: the other flags need --rotate');
      await show(session);
    },
  );
}

async function show(session: Session): Promise<void> {
  const cluster = await readCluster(session);
  const root = new TextDecoder().decode(cluster.rootCa?.caCert);
  const waitsFor = await unrotatedNodes(session, cluster);
  if (session.flags.json) {
    const rotating = cluster.rootCa?.rootRotation !== undefined;
    return session.print(renderJson({ root, rotating, waitsFor: waitsFor.map(({ id }) => id) }));
  }
  await session.print(root);
  if (cluster.rootCa?.rootRotation !== undefined) await session.report.note(progressText(waitsFor));
}

async function rotate(session: Session, flags: CaFlags): Promise<void> {
  if (flags.caKey !== undefined && flags.caCert === undefined) {
    throw new UsageError('cluster ca: --ca-key needs --ca-cert');
  }
  if (flags.externalCa !== undefined && flags.caCert === undefined) {
    throw new UsageError('cluster ca: --external-ca needs --ca-cert, the root that it signs with');
  }
  if (flags.caCert !== undefined && flags.caKey === undefined && flags.externalCa === undefined) {
    throw new UsageError('cluster ca: --ca-cert needs --ca-key, --external-ca or both');
  }
  await onLatest(
    () => readCluster(session),
    async ({ id: clusterId, meta, spec: present = create(ClusterSpecSchema) }) => {
      const spec = await withRoot(session, present, flags);
      await session.control.updateCluster(
        { clusterId, clusterVersion: meta?.version, spec, rotation: {} },
        session.call,
      );
    },
  );
  if (flags.detach !== true) await followRotation(session);
}

async function withRoot(session: Session, spec: ClusterSpec, flags: CaFlags): Promise<ClusterSpec> {
  const { caCert, caKey, certExpiry } = flags;
  const signingCaCert =
    caCert === undefined ? new Uint8Array() : await pemOf(session, caCert, `--ca-cert ${caCert}`, certificatesOfFile);
  const signingCaKey =
    caKey === undefined ? new Uint8Array() : await pemOf(session, caKey, `--ca-key ${caKey}`, privateKeyOfFile);
  const present = spec.caConfig ?? create(CAConfigSchema);
  const given = (await externalCasOf(session, flags.externalCa)).map((external) =>
    external.caCert.length > 0 ? external : { ...external, caCert: signingCaCert },
  );
  return {
    ...spec,
    caConfig: {
      ...present,
      ...(certExpiry === undefined ? {} : { nodeCertExpiry: parseDuration('--cert-expiry', certExpiry) }),
      externalCas: [...present.externalCas, ...given],
      signingCaCert,
      signingCaKey,
      forceRotate: flags.caCert === undefined ? present.forceRotate + 1n : present.forceRotate,
    },
  };
}

/** Parses the signing services in a flag, and reads the root certificate of each from its `cacert` file. */
export function externalCasOf(session: Session, given: readonly string[] = []): Promise<ExternalCA[]> {
  const roots = (path: string): Promise<Uint8Array> =>
    pemOf(session, path, `--external-ca: cacert ${path}`, certificatesOfFile);
  return Promise.all(given.map((text) => withRootOfFile(parseExternalCa('--external-ca', text), roots)));
}

async function pemOf(
  { terminal }: Session,
  path: string,
  where: string,
  parse: (file: Uint8Array, where: string) => Uint8Array,
): Promise<Uint8Array> {
  const file = await terminal.readFile(path, PEM_BYTES_MAX);
  return asUsage(() => parse(file, where));
}

/** Waits until the rotation is complete, and prints the nodes that are still missing. */
async function followRotation(session: Session): Promise<void> {
  let said = '';
  try {
    await awaitRotation(session, async (waitsFor) => {
      const text = progressText(waitsFor);
      if (text !== said) await session.report.note(text);
      said = text;
    });
  } catch (error) {
    if (session.signal.aborted) await session.report.note('swarmctl: the rotation continues: see swarmctl cluster ca');
    throw error;
  }
}

function progressText(waitsFor: readonly Node[]): string {
  if (waitsFor.length === 0) return 'Root rotation: every node has its new certificate.';
  const names = waitsFor.map((node) => `${shownNodeName(node)}${isDown(node) ? ' (down)' : ''}`);
  const hint = waitsFor.some(isDown) ? ' Nodes that are down hold it up until they return or are removed.' : '';
  return `Root rotation: waiting for ${counted(waitsFor.length, 'node')}: ${listOf(names)}.${hint}`;
}
