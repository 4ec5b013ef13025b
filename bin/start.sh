# Sourced by the programs beside it: runs the compiled program named like $file, or $script, with the package's own
# Node.js, else with the one in PATH, else with one that it fetches.
here=${file%/*}
name=${file##*/}
script=${script:-$here/../dist/programs/$name.cjs}
if [ ! -f "$script" ]; then
  echo "$name: not built yet: run 'npm ci && npm run build' in $(readlink -f "$here/..") first" >&2
  exit 1
fi
node=
hasGlibc=
# npm's binary needs glibc, which Alpine Linux does not have.
if [ -e /lib64/ld-linux-x86-64.so.2 ] || [ -e /lib/ld-linux-aarch64.so.1 ]; then
  hasGlibc=yes
  for found in "$here"/../node_modules/node-linux-*/bin/node; do
    if [ -x "$found" ]; then node=$found; fi
  done
fi
if [ -z "$node" ]; then
  version=$(node --version 2>/dev/null) || version=none
  major=${version#v}
  if [ "$version" != none ] && [ "${major%%.*}" -ge 24 ]; then node=node; fi
  fetch=$here/../scripts/node-runtime/fetch.sh
  # The service that "swarmd setup" writes has another PATH.
  if [ -n "$hasGlibc" ] && [ -f "$fetch" ] && { [ -z "$node" ] || [ "$name ${1-}" = 'swarmd setup' ]; }; then
    found=$(sh "$fetch") && node=$found
  fi
  if [ -z "$node" ]; then
    echo "$name: needs Node.js 24 or later, and PATH has ${version}: install it from https://nodejs.org (on Linux with glibc, this command fetches it if npm can reach its registry)" >&2
    exit 1
  fi
fi
# glibc has a pool of memory for each thread by default, of which some megabytes stay unused.
export MALLOC_ARENA_MAX="${MALLOC_ARENA_MAX:-1}"
# A small young generation: a quarter less memory with 10,000 tasks, and no slower.
heap=--max-semi-space-size=8
# Most commands then end before their first garbage collection.
if [ "$name" = swarmctl ]; then heap='--min-semi-space-size=16 --max-semi-space-size=16'; fi
case ${NODE_OPTIONS-} in *--max-semi-space-size*) heap= ;; esac
# Only for the daemon, because these flags make a start 35 ms longer.
if [ "$name" = swarmd ]; then
  # The heap may double between full garbage collections. V8 often allows as little as 8 MB.
  heap="$heap --heap-growing-percent=100"
  # Long copies free their buffers early.
  heap="$heap --expose-gc"
  # Otherwise V8 collects the whole heap after every 64 MB of buffers. A later Node.js may refuse the flag.
  buffers=--external-memory-accounted-in-global-limit
  if "$node" $buffers --version >/dev/null 2>&1; then heap="$heap $buffers"; fi
fi
# Early versions of Node.js 24 warn about node:sqlite.
quiet=--disable-warning=ExperimentalWarning
# Behind "--", Node.js leaves flags that it has too, such as --env-file, to the program.
exec "$node" $heap $quiet -- "$script" "$@"
