# Backs up and restores a volume, in a container with restic and BusyBox.
# Arguments: backup | snapshots | restore ID PATH KIB | load ID PATH KIB | check SHARE

host=$BACKUP_HOST${BACKUP_SWARM:+@$BACKUP_SWARM} path=$BACKUP_PATH volume=$BACKUP_VOLUME
keep=$BACKUP_KEEP changing=$BACKUP_CHANGING turn=$BACKUP_TURN kind=$BACKUP_KIND
[ -z "$BACKUP_DUMP" ] || kind=custom

. ./parts/basics.sh
. ./parts/secret.sh
. ./parts/repository.sh
. ./parts/files.sh
. ./parts/dump.sh
. ./parts/restore.sh

forget() { locked forget --quiet --host "$host" --path "$path" --group-by '' "$@"; }

backup() {
  check_mounted
  [ ! -e "$path/.swarmkit-restoring" ] || fail halfRestored
  [ -z "$cut" ] || echo "note: $cut"
  tags=volume:$volume,used:$(du -sk "$path" 2>/dev/null | cut -f 1)
  if [ -z "$kind" ] || ! store_dump; then
    [ "$kind" != custom ] || refuse_dump
    check_volume
    [ -z "$kind" ] || echo 'note: no dump can be made, so the files are copied'
    create
    store_files
    forget --tag unfinished --unsafe-allow-remove-all || fail notExpired
  fi
  # shellcheck disable=SC2086 # These are several flags.
  forget --tag complete $keep && locked prune --quiet || fail notExpired
}

main "$@"
