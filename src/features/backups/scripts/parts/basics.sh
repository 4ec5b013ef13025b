# BACKUP_ROOT lets the script run outside a container.
root=$BACKUP_ROOT

# fail NAME [DETAILS] ends the script. `failures` has a line for each entry of BACKUP_FAILURES in backup-failures.ts.
fail() {
  while read -r failure code why; do
    [ "$failure" != "$1" ] || { echo "$why${2:+: $2}" >&2; exit "$code"; }
  done <<END
${failures:?}
END
  exit 1
}

# The shell is process 1, and has to pass on a stop, or restic would leave its lock.
run() { "$@" & child=$!; wait "$child"; }
work=$(mktemp -d) || exit
trap 'rm -rf "$work"' EXIT
trap 'kill "$child"; wait "$child"; exit 143' TERM INT
export RESTIC_CACHE_DIR="$work/cache"
