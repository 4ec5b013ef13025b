#!/bin/sh
# make-image.sh ARCHITECTURE FOLDER: writes a server with Debian 13 and Docker into FOLDER, as root.img, vmlinuz and
# initrd. Its name, its address and root's key are given at the boot.
set -eu
architecture=$1 folder=$2 root=$2.new/root

packages=systemd,systemd-sysv,systemd-resolved,udev,dbus,libpam-systemd,linux-sysctl-defaults,apparmor,busybox-static
packages=$packages,docker.io,docker-cli,openssh-server,nftables,iptables,iproute2,kmod,procps,curl

bootstrap() {
  # mmdebstrap does not read this machine's settings about the age of a mirror's index.
  settings="$(apt-config dump Acquire::Check-Valid-Until Acquire::Check-Date | tr '\n' ' ')"
  INITRD=No mmdebstrap --quiet --mode=root --aptopt="$settings"'APT::Install-Recommends "false"' \
    --keyring=/usr/share/keyrings/debian-archive-keyring.gpg --architectures="$architecture" "$@" \
    trixie "$root" "$(apt-get indextargets --format '$(REPO_URI)' | grep -v security | head -n 1)"
}

# It keeps two packages in /root, so that a test can install them again without a network.
install_amd64() {
  bootstrap --variant=apt --include="$packages,linux-image-cloud-amd64,needrestart,docker-compose" \
    --customize-hook='chroot "$1" sh -c "cd /root && apt-get -qq -o APT::Sandbox::User=root download docker.io libc6"'
}

# This machine cannot run the packages' scripts, so it does by hand what the tests need of them. The kernel has pages of
# 16 KiB, as on a Raspberry Pi 5.
install_arm64() {
  bootstrap --variant=extract --skip=check/qemu --include='?essential' --include="mawk,netbase,libstdc++6,$packages,linux-image-arm64-16k"
  cd "$root"
  # Without its database, dpkg would only mislead.
  rm usr/bin/dpkg*
  cp usr/share/base-passwd/passwd.master etc/passwd
  cp usr/share/base-passwd/group.master etc/group
  cp usr/share/libc-bin/nsswitch.conf etc
  echo 'Subsystem sftp internal-sftp' >etc/ssh/sshd_config
  ln -s mawk usr/bin/awk
  rm -rf var/run
  ln -s /run var/run
  for name in iptables ip6tables; do
    for part in '' -save -restore; do ln -s xtables-nft-multi "usr/sbin/$name$part"; done
  done
  systemd-sysusers --root=. 2>/dev/null
  systemd-sysusers --root=. --inline 'g docker -' 'u sshd -' 2>/dev/null
  ssh-keygen -q -N '' -t ed25519 -f etc/ssh/ssh_host_ed25519_key
  /sbin/depmod --basedir . "$(ls lib/modules)"
  SYSTEMCTL_SKIP_SYSV=1 systemctl --quiet --root=. enable ssh docker.socket docker containerd systemd-resolved
}

# Loads the drivers of the disk, and mounts it.
pack_initrd() {
  mkdir -p "$folder.new/first/dev" "$folder.new/first/disk"
  cd "$folder.new/first"
  cp "$root/usr/bin/busybox" .
  echo '#!/busybox sh' >init
  for module in $(/sbin/modprobe --dirname "$root" --set-version "$(ls "$root/lib/modules")" --show-depends --all \
    virtio_pci virtio_blk crc32c_generic ext4 | awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
    xz --decompress --stdout "$module" >"${module##*/}.bin"
    echo "/busybox insmod /${module##*/}.bin" >>init
  done
  echo '/busybox mount -t devtmpfs dev /dev; until /busybox mount -t ext4 /dev/vda /disk; do /busybox sleep 1; done' >>init
  echo 'exec /busybox switch_root /disk /sbin/init' >>init
  chmod +x init
  find . | busybox cpio -o -H newc >../initrd 2>/dev/null
}

rm -rf "$folder.new"
mkdir -p "$root"
"install_$architecture"
cd "$root"
systemctl --quiet --root=. enable systemd-networkd systemd-network-generator
# Their work at the boot would only take processor time from the tests.
systemctl --quiet --root=. mask timers.target getty.target systemd-hwdb-update ldconfig
rm -f etc/hostname
: >etc/machine-id
echo '127.0.0.1 localhost' >etc/hosts
ln -sf /run/systemd/resolve/stub-resolv.conf etc/resolv.conf
cp boot/vmlinuz-* ../vmlinuz
pack_initrd
cd "$folder.new"
/sbin/mke2fs -q -t ext4 -E lazy_itable_init=0 -d root root.img 12G >/dev/null
rm -r root first
mv "$folder.new" "$folder"
