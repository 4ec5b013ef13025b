# Runs the user's own dump or load, which is the first argument, so that a pipeline fails if any of its commands does.
# Debian's sh lacks that option, but its images have bash. Other users can read arguments, so bash gets a variable.

SWARMKIT_COMMAND=$1
shift
# shellcheck disable=SC3040 # This asks whether the shell has it.
if (set -o pipefail) 2>/dev/null; then
  set -o pipefail
elif command -v bash >/dev/null; then
  export SWARMKIT_COMMAND
  exec bash --posix -O xpg_echo -o pipefail -c 'eval "$SWARMKIT_COMMAND"'
fi
eval "$SWARMKIT_COMMAND"
