import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

import { Argument, Command, InvalidArgumentError, Option } from 'commander';

import { NEVER, SILENT_LOGGER } from '../../base/index.js';
import { parseUnlockKey } from '../../ca/index.js';
import type { MemberState } from '../../consensus/member/index.js';
import { readStoppedManager } from '../../node/stopped-manager.js';
import { AesGcm, CryptoRandom, isFileLocked, NodeDisk, SystemClock, WEB_CRYPTO } from '../../platform/index.js';
import { PRODUCT_VERSION } from '../../platform/product.js';
import type { TableName } from '../../store/index.js';
import { ProcessTerminal } from '../swarmctl/process-terminal.js';
import { withSecretFiles, type SecretFlags } from '../swarmd/secret-files.js';
import { KINDS, logJson, objectsJson, redacted, snapshotJson, type Selection } from './dump.js';

const REDACT = new Option('--redact', 'omit config data and environment variables');

const clock = new SystemClock();
export const terminal = new ProcessTerminal('swarm-rafttool');

export const program = new Command('swarm-rafttool')
  .description('Shows what is in the Raft log and the snapshots of a stopped manager. Nothing is changed.')
  .version(PRODUCT_VERSION, '-v, --version')
  .option(
    '-d, --state-dir <directory>',
    'state directory of the manager: of swarmd or of a Docker engine',
    '/var/lib/swarmd',
  )
  .option('--unlock-key-file <file>', 'file with the unlock key, if autolock is enabled')
  .option('--unlock-key <key>', 'the key itself; others on this machine can see it');

program
  .command('dump-wal')
  .description('Print the entries of the log, one JSON object on each line')
  .option('--start <index>', 'first entry', index)
  .option('--end <index>', 'last entry', index)
  .addOption(REDACT)
  .action(async (flags: { readonly start?: bigint; readonly end?: bigint; readonly redact?: boolean }) => {
    for (const entry of logJson(await state(), flags)) await print(entry, flags.redact);
  });

program
  .command('dump-snapshot')
  .description('Print the newest snapshot as JSON')
  .addOption(REDACT)
  .action(async ({ redact }: { readonly redact?: boolean }) => {
    const snapshot = snapshotJson(await state());
    if (snapshot === undefined) throw new Error('there is no snapshot yet: dump-wal shows the whole history');
    await print(snapshot, redact, 2);
  });

program
  .command('dump-object')
  .description('Print objects in their newest state, one JSON object on each line')
  .addArgument(new Argument('<kind>').choices(KINDS))
  .option('--id <id>', 'only the one with this id')
  .option('--name <name>', 'only the one with this name')
  .addOption(REDACT)
  .action(async (kind: TableName, flags: Selection & { readonly redact?: boolean }) => {
    for (const object of objectsJson(await state(), kind, flags, clock)) await print(object, flags.redact);
  });

function index(text: string): bigint {
  if (/^\d{1,19}$/.test(text)) return BigInt(text);
  throw new InvalidArgumentError('Write the index of an entry, such as 120.');
}

async function state(): Promise<MemberState> {
  const disk = new NodeDisk();
  const flags = program.opts<SecretFlags & { readonly stateDir: string }>();
  const { stateDir, unlockKey } = await withSecretFiles(flags, disk);
  const given = resolve(stateDir);
  // The node's directory is a subdirectory in the data root of a Docker engine, and of swarmd with the Engine API.
  const directory = (await disk.exists(`${given}/swarm/raft`)) ? `${given}/swarm` : given;
  const scratch = await mkdtemp(join(tmpdir(), 'swarm-rafttool-'));
  try {
    return await readStoppedManager(
      { directory, scratch, ...(unlockKey === undefined ? {} : { unlockKey: parseUnlockKey(unlockKey) }) },
      {
        disk,
        clock,
        random: new CryptoRandom(),
        log: SILENT_LOGGER,
        crypto: WEB_CRYPTO,
        aead: new AesGcm(),
        isLocked: isFileLocked,
      },
      NEVER,
    );
  } finally {
    await rm(scratch, { recursive: true });
  }
}

function print(value: unknown, redact = false, indent?: number): Promise<void> {
  return terminal.write(`${JSON.stringify(redact ? redacted(value) : value, undefined, indent)}\n`);
}
