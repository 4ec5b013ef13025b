import { spawnSync } from 'node:child_process';
import { accessSync, constants } from 'node:fs';

import { sampleRules } from './rules.js';
import { DIRECTORIES } from './tools.js';

/** The system tools that overlay networks need. */
const NEEDED = ['ip', 'bridge', 'nft', 'iptables', 'iptables-restore', 'nsenter'];

/** A version of nftables that is known to be new enough. */
const NFTABLES = '1.0.6';

/** The reason why this machine cannot create overlay networks. Undefined when it can. */
export function overlayObstacle(): string | undefined {
  if (process.platform !== 'linux') return 'networks between nodes need Linux';
  if (process.getuid?.() !== 0) return 'networks between nodes need root';
  const missing = NEEDED.filter((name) => pathOf(name) === undefined);
  return missing.length === 0 ? rulesObstacle(sampleRules()) : `networks between nodes need ${missing.join(', ')}`;
}

/** Why nftables or the kernel refuses these rules. Only checks them. */
export function rulesObstacle(rules: string, nft = pathOf('nft')): string | undefined {
  if (nft === undefined) return undefined;
  const options = { input: rules, env: { LC_ALL: 'C' }, encoding: 'utf8' } as const;
  const { status, signal, stderr } = spawnSync(nft, ['--check', '--file', '-'], options);
  // With neither, it has not started, which says nothing about the rules.
  if (status === 0 || (status ?? signal) === null) return undefined;
  const why = signal === null ? stderr.trim().split('\n')[0] : `it ended with ${signal}`;
  return `networks between nodes need rules that nft refuses here (version ${NFTABLES} is new enough): ${why}`;
}

function pathOf(tool: string): string | undefined {
  return DIRECTORIES.map((directory) => `${directory}/${tool}`).find(isExecutable);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
