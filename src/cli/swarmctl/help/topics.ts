import { COMPOSE_COMMANDS } from './compose-commands.js';

/** The first screen. With the prompt after it, it must fit 24 lines of 80 columns. It names every noun. */
export const OVERVIEW = `Usage: swarmctl [--context NAME] COMMAND

Every day:
  stack deploy STACK           Deploy the Compose project in this directory
  stack ps STACK               List its containers, which a swarm calls tasks
  stack logs STACK [SERVICE]   Read its logs; stack exec opens a shell
  stack restart STACK          Restart it; also stack stop and stack start
  stack rollback STACK         Go back to the last deployment that worked
  data backup --stack STACK    Back up its volumes; data restore restores them
  cluster backup               Back up the swarm, with its stacks and secrets
  cluster doctor               Find out what is wrong, and what to do

By subject:
  stack, service, data         Projects, their services and their volumes
  proxy, certificate           Domains and HTTPS
  secret, config               Passwords and files for services
  image, registry              Images, and logins to registries
  node, cluster, user, audit   Servers, the swarm, its users, and who did what
  dashboard, alert             Monitoring, in a browser and by messages
  task, network, volume (CSI), extension, resource, watch, completion, version

swarmctl help COMMAND shows flags and examples. There are also help compose
(from Compose's commands to these) and help labels (domains, backups, cron).
`;

const LABELS = `Labels in the Compose file turn on domains, backups and cron jobs. Edit the
file, and deploy it.

services:
  web:
    deploy:
      labels:
        # A domain with HTTPS, and the container's port. Separate several by
        # commas. Start the proxy once with: swarmctl proxy enable
        com.swarmkit.host: shop.example.org:8080
        com.swarmkit.host.redirect: www.shop.example.org
        # The path at which the site is checked.
        com.swarmkit.host.check: /health
        # Basic auth: one of the service's secrets, with USER:PASSWORD lines.
        com.swarmkit.host.auth: staff
  report:
    deploy:
      replicas: 0
      labels:
        # A cron job, its time zone (default UTC), and a time limit for a run.
        com.swarmkit.cron: "0 3 * * *"
        com.swarmkit.cron.zone: Europe/Berlin
        com.swarmkit.cron.deadline: 1h
        # Send no alerts about this service.
        com.swarmkit.alerts: "off"
volumes:
  pg:
    labels:
      # Backups of files or a database. For the repository that they need,
      # see: swarmctl help cluster backup
      com.swarmkit.backup: "0 3 * * *"
      com.swarmkit.backup.keep: last=10,daily=7,weekly=4,monthly=6

The manual lists all labels in docs/reference/settings.md.
`;

function composeTable(): string {
  const rows = [['docker compose', 'swarmctl'], ...COMPOSE_COMMANDS];
  const width = Math.max(...rows.map(([theirs = '']) => theirs.length));
  return `A deployed project is a stack. You choose its name, and give it to each command.

${rows.map(([theirs = '', ours]) => `${theirs.padEnd(width)}  ${ours}`).join('\n')}
`;
}

/** The pages of `swarmctl help TOPIC`. */
export const TOPICS: ReadonlyMap<string, string> = new Map([
  ['labels', LABELS],
  ['compose', composeTable()],
]);
