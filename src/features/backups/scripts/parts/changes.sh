# Completes a pass during which files have changed. The node pauses the volume's containers, and copies those files to
# `changes`. They become a second snapshot, and the first keeps only the others. Together the two are one instant.
changes=$root/.swarmkit-changes
pipe=$root/dev/shm/swarmkit-backup
no_pause=${BACKUP_NO_PAUSE:-the node or the leader runs stock Docker}
[ -z "$BACKUP_CAN_PAUSE" ] || no_pause=

# Prints a pattern of restic for each path in the output of `restic ls` that the node has not listed as unchanged, and
# fails if one of those is missing. The last slash protects blanks. Lines that are no clean path are pieces of a name.
outdated='
FILENAME == ARGV[1] { if (/^\//) { unchanged[ENVIRON["BACKUP_PATH"] $0]; unseen[$0] } next }
{ delete unseen[$0] }
$0 in unchanged { delete unseen[substr($0, length(ENVIRON["BACKUP_PATH"]) + 1)]; next }
index($0, ENVIRON["BACKUP_PATH"] "/") == 1 && !/\/\.?\.?$/ {
  gsub(/[[*?\\]/, "\\\\&"); gsub(/[$]/, "$$")
  print $0 "/"
}
END { for (name in unseen) { print "not stored: " name >"/dev/stderr"; exit 1 } }'

# agent/pause-service.ts answers.
ask_node() {
  mkdir -p "$pipe" && : >"$pipe/$1" || fail notStored
  run sh -c 'until [ -e "$0" ]; do sleep 0.1; done' "$pipe/$1.answer"
  answer=$(cat "$pipe/$1.answer")
  case $answer in 'ok '*) answer=${answer#ok } ;; *) no_pause=$answer; return 1 ;; esac
}

watch_files() {
  [ -n "$no_pause" ] || request_pieces
  [ -z "$no_pause" ] && ask_node watch || return
  [ "$answer" = "$(stat -c %i "$path")" ] || no_pause="swarmd cannot reach the volume's directory"
}

end_watch() {
  no_pause=${no_pause:-files could not be read}
  [ -z "$BACKUP_CAN_PAUSE" ] || { mkdir -p "$pipe"; : >"$pipe/end"; find "$changes$path" -xdev -mindepth 1 -delete 2>/dev/null; }
}

# Waits until the runs for the other volumes of the service have read their files too. If no volume has changed by the
# listing that follows, all snapshots show this instant.
await_partners() {
  [ -n "$BACKUP_HAS_PARTNERS" ] && [ -z "$no_pause" ] && ask_node meet || return 0
  [ "$answer" = alone ] || has_partners=yes
}

# Sets `state` if it succeeds. The request is `copy`, or `keep` if only the changes of a partner can call for a pause.
store_changes() {
  [ -z "$no_pause" ] && ask_node "$1" || return
  if [ "$answer" = unchanged ]; then state=complete; else store_copies || return; state=instant; fi
  [ ! -s "$pipe/together" ] || together=,together:$(cat "$pipe/together")
}

store_copies() {
  run restic --no-lock ls --tag "$pass" latest >"$work/stored" || fail notStored
  awk "$outdated" "$changes$path/unchanged.swarmkit-partial" "$work/stored" >"$work/outdated" || return
  # With a relative path, the files lie at the same place in both snapshots.
  cd "$changes" || fail notStored
  locked backup --force --host "$host" --tag "$(finish_pieces),$run_tag" --exclude unchanged.swarmkit-partial ".$path"
  case $? in 0) cd "$OLDPWD" || exit ;; 3) fail unreadable ;; *) fail notStored ;; esac
  [ ! -s "$work/outdated" ] || locked rewrite --quiet --forget --tag "$pass" --exclude-file "$work/outdated" || fail notStored
  echo "note: $answer"
}
