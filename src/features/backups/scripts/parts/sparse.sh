# restic reads the holes of a file. So the node treats a file that is mostly holes as changed, and cuts its copy up. The
# file is then empty, and this directory has a link `N` to it, and its data in the files `N.BLOCK`. No backup has
# entries of a volume with such a name.
pieces=sparse.swarmkit-partial

# The node cuts nothing up unless it finds the directory when it begins to watch.
request_pieces() { mkdir -m 700 "$changes$path/$pieces" 2>/dev/null; }

# Writes restic's patterns for the files that the node will cut up to `sparse`. False if there are none.
find_sparse_files() {
  [ -z "$no_pause" ] && [ -s "$changes$path/$pieces/paths" ] &&
    awk -v path="$path" '{ gsub(/[[*?\\]/, "\\\\&"); gsub(/[$]/, "$$"); print path $0 "/" }' "$changes$path/$pieces/paths" >"$work/sparse"
}

# Prints the tag for the snapshot of the copies.
finish_pieces() {
  rm -f "$changes$path/$pieces/paths"
  rmdir "$changes$path/$pieces" 2>/dev/null
  if [ -e "$changes$path/$pieces" ]; then echo pieces; else echo changes; fi
}

# join_pieces DIRECTORY
join_pieces() {
  for link in "$1/$pieces"/*; do
    [ -L "$link" ] || continue
    case $(realpath "$link") in "$(realpath "$1")"/*) ;; *) return 1 ;; esac
    touch -r "$link" "$work/time" || return
    for piece in "$link".*; do
      [ -e "$piece" ] || continue
      dd if="$piece" of="$link" bs=4096 seek="${piece##*.}" conv=notrunc status=none && true >"$piece" || return
    done
    touch -r "$work/time" "$link" || return
  done
  rm -rf "${1:?}/$pieces"
}
