import { execFileSync } from 'node:child_process';

import { PLUGIN_DIRECTORY } from '../../../src/platform/engine/plugin-server.js';
import { OWN_NETWORK } from './scratch.js';

/** Test files that share a process also share its network namespace and its folder for plugins. Each finds them empty. */
const CLEAN_UP = `
rm -f ${PLUGIN_DIRECTORY}/*.sock
nft flush ruleset
ip -brief link | cut -d ' ' -f 1 | cut -d @ -f 1 | grep -vx lo | while read -r link; do
  ip link delete "$link" 2>/dev/null || true
done
ip link set lo down
ip address flush dev lo
ip link set lo up`;

if (process.env[OWN_NETWORK] === '1') execFileSync('sh', ['-ec', CLEAN_UP], { stdio: 'inherit' });
