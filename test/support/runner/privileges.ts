// Finds out by trial what this machine allows. The user id does not tell: root in a container may lack most rights.
import { spawnSync } from 'node:child_process';

export const PRIVILEGES =
  'the right to create namespaces and mounts, which root has on a host or in a privileged container';

/** Needs no program that the tests would have to install first. */
export function isPrivileged(): boolean {
  return succeedsApart(`
    mount -t tmpfs tmpfs /tmp
    echo 1 >/proc/sys/net/ipv4/ip_forward
    [ -w /sys/fs/cgroup/cgroup.procs ] || [ -w /sys/fs/cgroup/memory/cgroup.procs ]`);
}

export function canMakeNetworks(): boolean {
  return succeedsApart(`
    ip link add type bridge
    ip link add type veth
    ip link add type vxlan id 1 dstport 4789
    nft add table ip trial`);
}

function succeedsApart(script: string): boolean {
  return spawnSync('unshare', ['--net', '--mount', 'sh', '-ec', script], { timeout: 60_000 }).status === 0;
}
