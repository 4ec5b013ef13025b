#!/bin/sh
set -eu
home=/opt/swarmkit-ts
unit=/etc/systemd/system/swarmd.service

say() {
  echo "swarmkit-ts: $*"
}

refuse() {
  say "$@" >&2
  exit 1
}

refuse_while_set_up() {
  if grep -Eqs "^ExecStart=.*$home/" "$unit" "$unit".d/*.conf; then
    refuse "systemd runs swarmd from $home, and Docker's socket may depend on it: run \"$home/bin/swarmd setup --undo\" first"
  fi
}

# The links that the tarball's install.sh has made.
remove_links() {
  for folder in bin share/man share/bash-completion share/zsh share/fish; do
    [ ! -d "/usr/local/$folder" ] || find "/usr/local/$folder/" -type l -lname "$home/*" -delete
  done
}

# Lets swarmctl save its compiled code, for the users who cannot write here. The command itself finds no socket.
cache_code() {
  env -i PATH="$PATH" "$home/bin/swarmctl" --socket "$home/none" service ls >/dev/null 2>&1 || true
}

say_what_is_next() {
  if [ -e "$unit" ]; then
    say "nothing was restarted: \"$home/bin/swarmd setup --upgrade\" moves this machine to the new build"
  else
    say "\"$home/bin/swarmd setup\" sets this machine up"
  fi
  other=$(readlink -e /usr/local/bin/swarmd) || return 0
  case $other in
    "$home"/*) ;;
    */node_modules/swarmkit-ts/*)
      say "warning: npm's /usr/local/bin/swarmd hides this package's in PATH: after the setup, run \"npm uninstall --global swarmkit-ts\""
      ;;
    *) say "warning: /usr/local/bin/swarmd is another program, and hides this package's in PATH" ;;
  esac
}
