#!/bin/bash
# systemd-machine.sh DIRECTORY GROUP ADDRESS SHOWN [FILE PLACE]...: boots systemd as process 1 of a container, in control
# group GROUP and a network without a way out. Its file system is a copy of this one, with an empty /tmp, a copy of the
# directory SHOWN, and each FILE at its PLACE. DIRECTORY keeps the changes for the next boot.
set -eu
directory=$1 group=$2
shift 2

for hierarchy in /sys/fs/cgroup /sys/fs/cgroup/*; do
  [ -f "$hierarchy/cgroup.procs" ] || continue
  mkdir -p "$hierarchy$group"
  # A new cpuset group has no processors, so it does not accept processes.
  for file in cpuset.cpus cpuset.mems; do
    [ ! -f "$hierarchy/cpuset.cpu_exclusive" ] || cat "$hierarchy/$file" >"$hierarchy$group/$file"
  done
  echo $$ >"$hierarchy$group/cgroup.procs"
  [ ! -f "$hierarchy/cgroup.controllers" ] || break
done

mkdir -p "$directory/changes"
mountpoint --quiet "$directory/changes" || mount -t tmpfs tmpfs "$directory/changes"

export container=other
exec unshare --cgroup --mount --uts --ipc --net --pid --fork --kill-child --propagation private bash -ec '
  cd "$0"
  address=$1
  shift
  mkdir -p machine data changes/{upper,work,shown,shown-work,units}
  mount -t overlay -o lowerdir=/,upperdir=changes/upper,workdir=changes/work overlay machine
  # The engine keeps its images here: one overlay cannot hold another.
  mkdir -p machine/var/lib/docker machine/var/lib/containerd
  mount --bind data machine/var/lib/docker
  mount -t tmpfs tmpfs machine/tmp
  mkdir -p "machine$1"
  mount -t overlay -o "lowerdir=$1,upperdir=changes/shown,workdir=changes/shown-work" overlay "machine$1"
  shift
  while [ $# -gt 0 ]; do
    # runc starts itself through an overlay of its directory, which shows no mounts.
    case $2 in
      */runc) cp --remove-destination "$1" "machine$2" ;;
      *) mount --bind -o ro "$1" "machine$2" ;;
    esac
    shift 2
  done
  cd machine

  rm -f etc/resolv.conf
  echo nameserver 127.0.0.1 >etc/resolv.conf
  ip link add eth0 up type veth peer name cable
  ip link set cable up
  ip address add "$address/24" dev eth0

  mount -t proc proc proc
  mount --bind proc/sys/net proc/sys/net
  mount --rbind proc/sys proc/sys
  mount -o remount,bind,ro proc/sys
  cat /proc/sys/kernel/random/uuid >../changes/boot-id
  mount --bind ../changes/boot-id proc/sys/kernel/random/boot_id
  mount -t sysfs sysfs sys
  if [ -f /sys/fs/cgroup/cgroup.controllers ]; then
    mount -t cgroup2 cgroup2 sys/fs/cgroup
  else
    mount -t tmpfs tmpfs sys/fs/cgroup
    for hierarchy in /sys/fs/cgroup/*; do
      [ -f "$hierarchy/cgroup.procs" ] || continue
      name=${hierarchy##*/}
      mkdir "sys/fs/cgroup/$name"
      case $name in
        unified) mount -t cgroup2 cgroup2 "sys/fs/cgroup/$name" ;;
        systemd) mount -t cgroup -o none,name=systemd cgroup "sys/fs/cgroup/$name" ;;
        *) mount -t cgroup -o "$name" cgroup "sys/fs/cgroup/$name" ;;
      esac
    done
  fi
  mount -o remount,bind,ro sys

  mount -t tmpfs tmpfs dev
  for device in null zero full random urandom tty; do
    touch "dev/$device"
    mount --bind "/dev/$device" "dev/$device"
  done
  ln -s /proc/self/fd dev/fd
  mkdir dev/pts dev/shm
  mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
  ln -s pts/ptmx dev/ptmx
  ln -s null dev/console

  # Of this machine'"'"'s own units only those of Docker start.
  mount -t tmpfs -o mode=755 tmpfs run
  mount --bind ../changes/units etc/systemd/system
  for unit in binfmt hwdb-update journal-flush modules-load random-seed sysctl sysusers timesyncd tmpfiles-setup \
    tmpfiles-setup-dev udevd udev-trigger update-utmp update-utmp-runlevel logind user-sessions; do
    ln -sf /dev/null "etc/systemd/system/systemd-$unit.service"
  done
  for unit in dev-hugepages dev-mqueue sys-fs-fuse-connections sys-kernel-debug sys-kernel-tracing; do
    ln -sf /dev/null "etc/systemd/system/$unit.mount"
  done
  for unit in dbus.service dbus.socket getty.target timers.target systemd-journald-audit.socket; do
    ln -sf /dev/null "etc/systemd/system/$unit"
  done
  mkdir -p etc/systemd/system/multi-user.target.wants
  ln -sf /lib/systemd/system/docker.service etc/systemd/system/multi-user.target.wants
  # A closed port as the proxy, as in ../engines/dockerd.ts.
  mkdir -p lib/systemd/system/docker.service.d
  printf "[Service]\nEnvironment=HTTPS_PROXY=http://127.0.0.1:1 NO_PROXY=10.0.0.0/8,198.51.100.0/24,.test\n" \
    >lib/systemd/system/docker.service.d/closed-proxy.conf

  mkdir -p old
  pivot_root . old
  exec chroot . sh -c "umount -l /old; exec /lib/systemd/systemd --unit=multi-user.target --log-target=journal"
' "$directory" "$@"
