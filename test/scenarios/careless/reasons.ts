/** Commands that change nothing. The user does not take them for remedies. */
export const READING = list(`node ls, node inspect, node top, service plan, service ls, service inspect, service ps,
  service top, service logs, stack ls, stack history, stack follow, stack ps, stack logs, task ls, task why, task inspect,
  task logs, network ls, network inspect, cluster ls, cluster inspect, cluster doctor, cluster backup, secret ls,
  secret inspect, config ls, config inspect, volume ls, volume inspect, data ls, data snapshots, data export,
  extension inspect,
  resource ls, resource inspect, registry ls, certificate ls, proxy status,
  stack env ls, alert ls, user ls, audit, cluster history, watch, version, completion`);

/** Why a command with its flags, a route or a key has no move. Each is named in full, so that a new one falls into no group by itself. */
export const REASONS: Readonly<Record<string, readonly string[]>> = {
  'It only reads.': READING,

  'The last test of database.e2e.test.ts runs a job that dumps the database with it.': list(
    'service run --detach --timeout',
  ),

  'It has Compose read a file, and then does what stack env set does.': list('stack env import --for --replace --file'),

  'The users in test/scenarios/folders run it, on the files of a project.': list('stack conflicts --take --discard'),

  'It needs ssh and systemd, which the tests in test/machine have.': list(
    `node add --init --restore --key-file --snapshot --manager --advertise-addr --package --no-encrypt
    --no-port-check, node upgrade --package --yes`,
  ),

  'It changes who manages or belongs to the swarm. The simulator quorum and the chaos test do that.': list(
    `node promote, node demote, cluster join-token --rotate --quiet, cluster unlock-key --rotate --quiet,
    cluster ca --rotate --ca-cert --ca-key --external-ca --cert-expiry --detach, POST /swarm/init, POST /swarm/join,
    POST /swarm/leave, POST /swarm/unlock, POST /swarm/update`,
  ),

  'It concerns people and messages, and reaches no task or volume.': list(
    `cluster dismiss, alert add --url-file --min --heartbeat, alert remove, alert test, alert mute, alert unmute,
    user add --role --out --stack --ports --network --secret --config --volume --host --previews --preview-memory
    --preview-constraint,
    user update --role --stack-add --ports-add --network-add --secret-add --config-add --volume-add --host-add
    --previews-add --stack-rm --ports-rm --network-rm --secret-rm --config-rm --volume-rm --host-rm --previews-rm
    --preview-memory --preview-constraint, user renew --out, user remove, dashboard open --port, dashboard link --role --for, POST /auth`,
  ),

  'It stores an object for other programs, which no task uses.': list(
    `extension create --description --label, extension remove, resource create --kind --file --payload-type --label,
    resource update --file --payload-type --label-add --label-rm --label, resource remove`,
  ),

  'It concerns cluster volumes, which have the simulator volumes.': list(
    `volume create --driver --opt --label --group --type --fs-type --mount-flag --scope --sharing --availability
    --required-bytes --limit-bytes --secret --topology-required --topology-preferred, volume activate, volume pause,
    volume drain, volume update --availability --label-add --label-rm --label, volume remove --force,
    PUT /volumes/:name`,
  ),

  'It concerns secrets and configs. At worst they replace a task, and the simulator mistakes gets them wrong.': list(
    `secret create --file --label --driver, secret update --file --label-add --label-rm --label, secret remove,
    config create --file --label, config update --file --label-add --label-rm --label, config remove,
    POST /secrets/create, POST /secrets/:id/update, DELETE /secrets/:id, POST /configs/create,
    POST /configs/:id/update, DELETE /configs/:id, secrets, configs, services.*.secrets, services.*.configs`,
  ),

  'It only sets up the process in its container. The judge of Compose keys covers those.': list(
    'services.*.dns_opt, services.*.group_add, services.*.security_opt',
  ),

  'It joins services without touching their volumes. The dialogues of groups cover that.':
    list('services.*.network_mode'),

  'It shapes a network, and decides neither where a task runs nor what it mounts. The simulator networks covers those.':
    list(
      `network create --name --label --driver --ipam-driver --subnet --gateway --ip-range --opts --attachable
    --internal --ingress, POST /networks/create, POST /networks/:id/connect, POST /networks/:id/disconnect,
    networks, services.*.networks, services.*.links, services.*.networks.*.aliases,
    services.*.networks.*.ipv4_address, services.*.networks.*.ipv6_address, networks.*.enable_ipv6,
    networks.*.ipam.config.*.aux_addresses, networks.*.ipam.config.*.gateway, networks.*.ipam.config.*.ip_range,
    services.*.networks.*.driver_opts, networks.*.attachable, networks.*.driver, networks.*.driver_opts,
    networks.*.external, networks.*.internal, networks.*.ipam, networks.*.labels, networks.*.name,
    networks.*.ipam.config, networks.*.ipam.driver, networks.*.ipam.config.*.subnet, services.*.ports.*.host_ip`,
    ),

  'It needs a CA or its files. The tests in src/features/proxy/manager make the mistakes.': list(
    `certificate add --cert --key, certificate order --dns --env-file --resolver --image, certificate renew,
    certificate rm`,
  ),

  'It changes only the way to services, and no data. proxy.test.ts makes its mistakes.': list(
    `proxy enable --email --acme-directory --acme-root --trusted-proxies --proxy-protocol --subnet --constraint
    --image --http-port --https-port --upgrade --detach --timeout, proxy disable --force`,
  ),

  'It makes or fetches an image. To a node, a mistake in it is the same as the mistyped image.': list(
    `image push --to --engine, registry login --username --password-stdin --identity-token --helper, registry logout,
    POST /build, POST /build/*, POST /commit, POST /session, POST /grpc, POST /images/*, services.*.build,
    services.*.pull_policy`,
  ),

  'The user works inside a container with it. What happens to the files there is up to the user.': list(
    `stack exec --tty --no-tty --detach --user --env --workdir --index,
    stack cp --follow-link --as-task-user --quiet --index, stack port-forward --index,
    task exec --tty --no-tty --detach --user --env --workdir, task attach --no-stdin,
    task cp --follow-link --as-task-user --quiet, POST /containers/:id/exec, POST /containers/:id/attach,
    POST /containers/:id/resize, POST /containers/:id/wait, PUT /containers/:id/archive, POST /exec/:id/start,
    POST /exec/:id/resize, POST /exec/*, PUT /containers/*`,
  ),

  'It goes to the engine, and concerns what the swarm does not run: plain containers and plugins.': list(
    'POST /containers/create, POST /plugins/*, DELETE /plugins/*',
  ),

  'It starts a plain container. test/e2e/compose/docker-beside-stacks.e2e.test.ts does that on the files of a task.': [
    'POST /containers/:id/start',
  ],

  'It carries the calls of swarmctl, whose commands are listed one by one.': ['POST /swarmkit/control'],

  'Compose applies or drops it before swarmctl sees the project.': list(
    `version, services.*.attach, services.*.develop, services.*.env_file, services.*.extends, services.*.label_file,
    services.*.profiles`,
  ),

  'It needs hardware or Windows. Without them no node fits, as with the wrong platform.': list(
    `services.*.devices, services.*.gpus, services.*.gpus.*.capabilities, services.*.gpus.*.count,
    services.*.gpus.*.driver, services.*.deploy.resources.reservations.devices.*.capabilities,
    services.*.deploy.resources.reservations.devices.*.count, services.*.deploy.resources.reservations.devices.*.driver,
    services.*.credential_spec, services.*.isolation`,
  ),

  'The engine gets it as it is. A wrong value ends the task, as the mistyped command does.': list(
    `services.*.entrypoint, services.*.user, services.*.read_only, services.*.privileged, services.*.init,
    services.*.pid,
    services.*.logging, services.*.sysctls, services.*.ulimits, services.*.oom_score_adj, services.*.cpus,
    services.*.mem_limit, services.*.pids_limit, services.*.post_start, services.*.post_start.*.command,
    services.*.post_start.*.user, services.*.post_start.*.privileged, services.*.post_start.*.working_dir,
    services.*.post_start.*.environment`,
  ),

  'It puts the files outside a plain local volume, where the swarm keeps no record of them.': list(
    `services.*.volumes.*.bind, services.*.volumes.*.bind.create_host_path, services.*.volumes.*.bind.propagation,
    services.*.volumes.*.bind.selinux, services.*.volumes.*.tmpfs, services.*.volumes.*.tmpfs.mode,
    services.*.volumes.*.tmpfs.size, volumes.*.driver_opts`,
  ),

  'The judges know a database by the name of its volume, and cannot follow it into a folder there.': [
    'services.*.volumes.*.volume.subpath',
  ],
};

/** `secret create --file, config remove` stands for both commands, and for the flag. */
function list(text: string): readonly string[] {
  return text.split(/,\s+/).flatMap((entry) => {
    const [name = '', ...flags] = entry.split(/\s+(?=--)/).map((part) => part.replaceAll(/\s+/g, ' '));
    return [name, ...flags.map((flag) => `${name} ${flag}`)];
  });
}
