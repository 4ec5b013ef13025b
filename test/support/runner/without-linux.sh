#!/bin/sh
# without-linux.sh COMMAND...: runs it without /proc, /sys, /dev/shm and /run, and Node.js says that this is a Mac. Only
# ps still sees /proc. It needs root, and changes nothing for other programs.
exec unshare --mount --propagation private sh -ec '
  mount -t tmpfs tmpfs /sys
  mkdir /sys/own
  cp /usr/bin/ps /sys/own
  echo "Object.defineProperty(process, \"platform\", { value: \"darwin\" });" >/sys/own/mac.cjs
  printf "%s\n" "#!/bin/sh" \
    "exec unshare --mount sh -c '\''mount -n -t proc proc /proc; exec /sys/own/ps \"\$@\"'\'' ps \"\$@\"" >/sys/own/wrapper
  chmod +x /sys/own/wrapper
  mount --bind /sys/own/wrapper /usr/bin/ps
  for path in /dev/shm /run /proc; do mount -n --bind "$(mktemp -d)" $path; done
  export NODE_OPTIONS="--require /sys/own/mac.cjs"
  exec "$@"' sh "$@"
