# Stores and fetches the swarm's state and images, in a container with restic and BusyBox.
# Arguments: open | list [readable] | store FILE TAG | expire ARGUMENTS_OF_RESTIC... | fetch ID PATH | offer MARK FUNCTION ARGUMENTS...

. ./parts/basics.sh
. ./parts/secret.sh
. ./parts/repository.sh

# The input of `store` is in frames: a line with a length, and that many bytes. Only a length of 0 ends it well, so a
# stream that is cut off leaves no snapshot. `expire` waits for no lock: the next backup makes up for it.
open() { check_mounted; create; }

list() { print_snapshots "${1:-all}" --host swarm.state; }

store() {
  frames='exec <&3; while read -r size; do [ "$size" = 0 ] && exit; dd bs="$size" count=1 iflag=fullblock 2>/dev/null; done; exit 1'
  exec 3<&0
  run restic --quiet --retry-lock 10m backup --host swarm.state --tag "$2" --stdin-filename "$1" \
    --stdin-from-command -- sh -c "$frames" || fail notStored
}

expire() {
  run restic --quiet "$@"
  case $? in 0) ;; 11) run restic unlock ;; *) fail notExpired ;; esac
}

fetch() { run restic --quiet --no-lock dump "$1" "$2" || fail unreachable; }

# The first line of the list is the snapshot, and the second is the entry itself.
type_of() {
  run restic --no-lock ls --json "$1" "$2" >"$work/list" || fail unreachable
  sed -n '2s/.*,"type":"\([a-z]*\)".*/\1/p' "$work/list"
}

# parts/sparse.sh explains the links.
sparse_files() {
  run restic --no-lock ls -l "$1" "$2/sparse.swarmkit-partial" >"$work/list" || fail unreachable
  sed -n 's/^L[^>]*> \.\.//p' "$work/list"
}

# Engines drop what a slow reader has not taken soon after a command's end. So this one ends its output with the mark,
# and stays until its input ends.
offer() { mark=$1; shift; "$@" || exit; printf %s "$mark"; read -r _; }

main "$@"
