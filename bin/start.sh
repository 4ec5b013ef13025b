# Sourced by the programs beside it: runs the compiled program named like $file, or $script, with the Node.js that npm
# brought, else with the one in PATH.
here=${file%/*}
name=${file##*/}
script=${script:-$here/../dist/programs/$name.cjs}
if [ ! -f "$script" ]; then
  echo "$name: not built yet: run 'npm ci && npm run build' in $(readlink -f "$here/..") first" >&2
  exit 1
fi
node=
# npm's binary needs glibc, which Alpine Linux does not have.
if [ -e /lib64/ld-linux-x86-64.so.2 ] || [ -e /lib/ld-linux-aarch64.so.1 ]; then
  # In a checkout and after "npm install -g" below this package, else beside it.
  for found in "$here"/../node_modules/node-linux-*/bin/node "$here"/../../node-linux-*/bin/node; do
    if [ -x "$found" ]; then
      node=$found
      break
    fi
  done
fi
if [ -z "$node" ]; then
  version=$(node --version 2>/dev/null) || version=none
  major=${version#v}
  if [ "$version" = none ] || [ "${major%%.*}" -lt 24 ]; then
    echo "$name: needs Node.js 24 or later, and PATH has ${version}: install it from https://nodejs.org (on Linux with glibc, npm install --include=optional brings it)" >&2
    exit 1
  fi
  node=node
fi
# glibc has a pool of memory for each thread by default, of which some megabytes stay unused.
export MALLOC_ARENA_MAX="${MALLOC_ARENA_MAX:-1}"
# A small young generation: a quarter less memory with 10,000 tasks, and no slower.
heap=--max-semi-space-size=8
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
