import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { createFileRegistry, fromBinary, type DescMethod } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';

import { runCommand } from '../engines/docker-cli.js';

const BUF = fileURLToPath(new URL('../../../node_modules/.bin/buf', import.meta.url));
const PROTO = fileURLToPath(new URL('../../../proto', import.meta.url));

/** Checks everything that a client could use. Moves within a package are allowed. */
const RULES = JSON.stringify({ version: 'v2', breaking: { use: ['PACKAGE'] } });

/** Writes the descriptors of all protobuf messages and services to a file. */
export async function writeMessages(file: string): Promise<void> {
  const { code, stderr } = await runCommand(BUF, ['build', PROTO, '--exclude-source-info', '-o', file]);
  if (code !== 0) throw new Error(`buf build: exit code ${code}\n${stderr}`);
}

/** All gRPC methods in a file with descriptors. */
export function methodsIn(file: string): readonly DescMethod[] {
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(file)));
  return [...registry].flatMap((type) => (type.kind === 'service' ? type.methods : []));
}

/** Incompatible changes between two files with descriptors, as reported by buf. */
export async function messagesTakenAway(before: string, now: string): Promise<readonly string[]> {
  const args = ['breaking', now, '--against', before, '--config', RULES, '--error-format', 'json'];
  const { stdout, stderr } = await runCommand(BUF, args);
  if (stderr !== '') throw new Error(`buf breaking: ${stderr}`);
  return stdout
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => (JSON.parse(line) as { readonly message: string }).message);
}
