# Reads the snapshots of this host, one in each line. Prints the ids of those of this series that are unfinished, or
# belong to a backup that has expired.
leftovers='
function value(start) { return match($0, start "[^\"]*") ? substr($0, RSTART + length(start), RLENGTH - length(start)) : "" }
!index($0, "\"paths\":[\"" ENVIRON["BACKUP_PATH"] "\"]") && !index($0, "/.swarmkit-changes" ENVIRON["BACKUP_PATH"] "\"]") { next }
/"tags":[^]]*"(complete|instant)"/ { kept[value("\"run:")]; next }
/"tags":[^]]*"(beside-dump|changes|pieces)"/ { parts[value("\"id\":\"")] = value("\"run:"); next }
/"tags":[^]]*"unfinished"/ { print value("\"id\":\"") }
END { for (id in parts) if (!(parts[id] in kept)) print id }'

forget() { locked forget --quiet --host "$host" --path "$path" --group-by '' "$@"; }

# One snapshot of each backup has the tag `complete` or `instant`, and counts for the rules. If it is missing from the
# list, the other snapshots of its backup look like leftovers.
# shellcheck disable=SC2086 # These are several flags, and several ids.
expire() {
  forget --tag complete --tag instant $keep && read_snapshots --host "$host" || return
  sed 's/},{"time"/\n/g' "$work/snapshots" >"$work/all" && ids=$(awk "$leftovers" "$work/all") || return
  # client/last-snapshot.ts reads this line. Only now is the id final, because each new tag changes it.
  grep -F "\"$run_tag\"" "$work/all" |
    sed -E 's/.*"(together:[^"]*)".*/& with the tag \1/' |
    sed -nE 's/.*"tags":[^]]*"(complete|instant)".*"id":"([0-9a-f]{8})[^ ]*/this backup is snapshot \2/p'
  [ -z "$ids" ] || locked forget --quiet $ids
}
