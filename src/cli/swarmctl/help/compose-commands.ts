/**
 * The commands of `docker compose`, and ours for the same job. The help and the reference print this table. A user who
 * guesses one of Compose's verbs is shown its first row.
 */
export const COMPOSE_COMMANDS: readonly (readonly [theirs: string, ours: string])[] = [
  ['up -d --build', 'stack deploy STACK'],
  ['up --no-deps SERVICE', 'stack deploy STACK SERVICE'],
  ['up --remove-orphans', 'stack deploy STACK --prune'],
  ['up --dry-run', 'stack deploy STACK --plan'],
  ['build --pull', 'stack deploy STACK --pull'],
  ['pull', 'stack deploy STACK # with pull_policy: always'],
  ['config', 'stack deploy STACK --print'],
  ['ls', 'stack ls'],
  ['ps', 'stack ps STACK'],
  ['logs -f SERVICE', 'stack logs -f STACK SERVICE'],
  ['exec SERVICE COMMAND', 'stack exec STACK SERVICE COMMAND'],
  ['run --rm SERVICE COMMAND', 'stack run STACK SERVICE COMMAND'],
  ['cp SERVICE:PATH .', 'stack cp STACK SERVICE:PATH .'],
  ['attach SERVICE', 'task attach STACK_SERVICE.1'],
  ['restart [SERVICE]', 'stack restart STACK [SERVICE]'],
  ['stop [SERVICE]', 'stack stop STACK [SERVICE]'],
  ['start [SERVICE]', 'stack start STACK [SERVICE]'],
  ['scale SERVICE=3', 'service scale STACK_SERVICE=3'],
  ['stats', 'service top'],
  ['images', 'service ls'],
  ['port SERVICE PORT', 'service ls'],
  ['volumes', 'data ls'],
  ['events', 'watch'],
  ['down', 'stack rm STACK'],
  ['down --volumes', 'stack rm STACK --volumes'],
  ['rm --stop SERVICE', 'service rm STACK_SERVICE'],
];
