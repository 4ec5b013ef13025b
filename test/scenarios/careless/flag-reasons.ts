/** Why a flag has no move, although its command has one. Each is named with its command. */
export const FLAG_REASONS: Readonly<Record<string, readonly string[]>> = {
  'The user adds it to every command that has it.': flags(
    `stack deploy --yes, stack remove --yes, stack rollback --yes, service update --yes, service scale --yes,
    service rollback --yes, data assign --yes, data prune --yes, data restore --yes, node drain --yes,
    stack deploy --lose, stack remove --lose, stack rollback --lose, service create --lose, service update --lose,
    service scale --lose, service rollback --lose, service remove --lose, data assign --lose, data move --lose,
    node remove --lose`,
  ),

  'It only says whether and how long the command waits. The user adds a limit wherever it does not detach.': flags(
    `stack deploy --timeout, stack remove --timeout, stack stop --detach --timeout, stack start --detach --timeout,
    stack restart --detach --timeout, stack rollback --detach --timeout, service create --detach --timeout,
    service update --detach --timeout, service scale --detach --timeout, service rollback --detach --timeout,
    service restart --detach --timeout, data move --detach --timeout, data backup --detach --timeout,
    data restore --timeout, node drain --wait --timeout`,
  ),

  'With it the command only prints, or it only changes what a plan prints.': flags(
    `stack deploy --show-values --print --compose-file, stack rollback --plan --show-values, service rebalance --plan,
    node drain --plan, node prune --plan`,
  ),

  'Compose applies it before swarmctl sees the project. The users in test/scenarios/folders change profiles.': flags(
    'stack deploy --profile --env-file, stack run --file --env-file',
  ),

  'It decides only which image is built, pulled or removed. To a node, a missing one is the mistyped image.': flags(
    'stack deploy --pull --push --no-cache --with-registry-auth, node prune --foreign',
  ),

  'It concerns only services that an earlier release has deployed, which no stage has. folders.test.ts has them.':
    flags('stack deploy --new-defaults'),

  'It chooses which env file a stored variable stands for, and no task changes before the next deployment.': flags(
    'stack env set --for, stack env remove --for',
  ),

  'It only sets up the process of the one-off command, whose mounts stay those of the service.': flags(
    'stack run --tty --no-tty --user --env --workdir --entrypoint',
  ),

  'It only sets up the process in its container. A wrong value ends the task, as the mistyped arguments do.': flags(
    `service create --hostname --command --args --dir --user --tty --open-stdin --read-only --init --oom-score-adj
    --memory-limit --cpu-limit --container-label --env-file --ulimit --log-driver --log-opt,
    service update --hostname --command --dir --user --tty --open-stdin --read-only --init --oom-score-adj
    --memory-limit --cpu-limit --container-label-add --container-label-rm --env-file --cap-add --cap-drop --ulimit
    --ulimit-add --ulimit-rm --log-driver --log-opt, cluster update --log-driver --log-opt`,
  ),

  'At worst no node fits, as with the Compose file that asks for more memory than a node has.': flags(
    `service create --memory-reservation --cpu-reservation --generic-resources,
    service update --memory-reservation --cpu-reservation --generic-resources`,
  ),

  'It sets only the pace of updates, restarts or jobs. The simulator rollouts varies that pace.': flags(
    `service create --max-concurrent --update-parallelism --update-delay --update-monitor --update-max-failure-ratio
    --rollback-parallelism --rollback-delay --rollback-on-failure --rollback-monitor --rollback-max-failure-ratio
    --restart-delay --restart-max-attempts --restart-window,
    service update --max-concurrent --update-parallelism --update-delay --update-monitor --update-max-failure-ratio
    --rollback-parallelism --rollback-delay --rollback-on-failure --rollback-monitor --rollback-max-failure-ratio
    --restart-delay --restart-max-attempts --restart-window`,
  ),

  'A move gives it to service update, which writes the same field while the service has data to lose.': flags(
    `service create --update-order --update-on-failure --rollback-order --restart-condition --stop-grace-period
    --placement-pref --tmpfs`,
  ),

  'It concerns networks and ports, and changes no mount. The simulator networks covers those.': flags(
    `service create --ports --publish-mode --network, service update --ports --publish-mode --publish-add --publish-rm
    --network --network-add --network-rm, cluster update --network-opt --network-opt-rm`,
  ),

  'It concerns secrets and configs. At worst they replace a task, and the simulator mistakes gets them wrong.': flags(
    'service create --secret --config, service update --secret-add --secret-rm --config-add --config-rm',
  ),

  'It mounts something other than a local volume, of which the swarm neither moves nor deletes a file.': flags(
    'service create --bind --npipe, service update --bind --npipe',
  ),

  'It concerns cluster volumes, which have the simulator volumes.': flags(
    'service create --cluster-volume, service update --cluster-volume',
  ),

  'Every node of this user comes back. The last test of database.e2e.test.ts removes one that is destroyed.':
    flags('node remove --force'),

  'It concerns certificates, keys or heartbeats, and reaches no volume.': flags(
    `cluster update --certexpiry --external-ca --heartbeatperiod --rotate-join-token --rotate-unlock-key --autolock`,
  ),

  'It limits stored logs or unused images, and the nodes of the simulated users keep neither.': flags(
    'cluster update --keep-logs --keep-logs-size --keep-images',
  ),

  'It only limits standby copies, whose rules `test/scenarios/backups/standby-copies.test.ts` tries with it.': flags(
    'cluster update --standby-traffic',
  ),

  'It is for the scripts around restic, which the simulator does not run.': flags(
    'data backup --keep --pause --allow-changes',
  ),

  'It only schedules the test of a backup, which a move runs with data restore --test.':
    flags('data backup --test-schedule'),

  'It says how a job reaches the repository. With a wrong value the job fails, before any volume changes.': flags(
    'data backup --image --network --bind, data restore --secret --image --network --bind',
  ),

  "It chooses a dump or another stack's snapshot, which this user lacks. backup-tests.test.ts has both.":
    flags('data restore --method --from'),
};

/** `service scale --detach --timeout` stands for both flags, and not for the command. */
function flags(text: string): readonly string[] {
  return text.split(/,\s+/).flatMap((entry) => {
    const [command, ...own] = entry.split(/\s+(?=--)/);
    return own.map((flag) => `${command} ${flag}`);
  });
}
