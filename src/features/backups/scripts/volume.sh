# Backs up and restores a volume, in a container with restic and BusyBox.
# Arguments: backup | snapshots [readable] | restore ID PATH KIB [CHANGES] | reset ID PATH KIB [CHANGES] |
# load ID PATH KIB | start | check SHARE | prune | unlock

host=$BACKUP_HOST${BACKUP_SWARM:+@$BACKUP_SWARM} path=$BACKUP_PATH volume=$BACKUP_VOLUME
keep=$BACKUP_KEEP changing=$BACKUP_CHANGING turn=$BACKUP_TURN kind=$BACKUP_KIND
[ -z "$BACKUP_DUMP" ] || kind=custom

. ./parts/basics.sh
. ./parts/secret.sh
. ./parts/repository.sh
. ./parts/changes.sh
. ./parts/sparse.sh
. ./parts/files.sh
. ./parts/dump.sh
. ./parts/expiry.sh
. ./parts/space.sh
. ./parts/restore.sh

# Fails only if it has stored neither. The dump comes last, so that it is restic's `latest`.
store_files_and_dump() {
  try_files
  if store_dump; then
    [ -z "$state" ] || { finish_files beside-dump; return; }
    [ "$kind" != custom ] && level=note || level=warning
    echo "$level: this backup has only a dump, and not the volume's files: $no_pause"
  elif [ -n "$state" ]; then
    finish_files
    [ -z "$dump_failed" ] || { echo 'the files of the volume are backed up' >&2; refuse_dump; }
    echo "note: this backup has the files, and no dump${beside:+, because that would leave out $beside}"
  else
    [ -z "$dump_failed" ] || refuse_dump
    return 1
  fi
}

backup() {
  check_mounted
  [ ! -e "$path/.swarmkit-restoring" ] || fail halfRestored
  [ -z "$cut" ] || echo "note: $cut"
  run_tag=run:$(cat /proc/sys/kernel/random/uuid)
  needs=$(needs_tags)
  tags=volume:$volume,used:$(du -sk "$path" 2>/dev/null | cut -f 1),$run_tag$needs
  if [ -z "$kind" ] || ! store_files_and_dump; then
    check_volume
    [ -z "$kind" ] || echo 'note: no dump can be made, so the files are copied'
    create
    store_files
    finish_files
  fi
  expire || fail notExpired
  [ -n "$BACKUP_NO_PRUNE" ] || locked prune --quiet || fail notExpired
  [ ! -s "$pipe/partners" ] || cat "$pipe/partners"
  [ -z "$BACKUP_LEFT_OUT" ] || echo "note: its service also writes to $BACKUP_LEFT_OUT, which no job backs up"
}

prune() {
  is_there || fail noRepository
  locked prune --quiet || fail notExpired
}

main "$@"
