import { COMPOSE_COMMANDS } from './compose-commands.js';

/** The first screen. It must fit 30 lines of 80 columns, and name every noun. */
export const OVERVIEW = `Usage: swarmctl [--context NAME] COMMAND

Every day:
  stack deploy STACK           Deploy the Compose project in this directory
  stack logs STACK [SERVICE]   Read its logs
  cluster doctor               Find out what is wrong, and what to do
  data backup --stack STACK    Back up its volumes; data restore restores them
  cluster backup               Back up the swarm, with its stacks and secrets
  stack ps STACK               List its containers, which a swarm calls tasks
  stack exec STACK SERVICE     Open a shell in a container, or run a command
  stack restart STACK          Restart it; also stack stop and stack start
  stack rollback STACK         Go back to the last deployment that worked

By subject:
  stack, service               Projects, and their single services
  data                         Their volumes: list, move, back up, restore
  proxy, certificate           Domains and HTTPS
  secret, config               Passwords and files for services
  image, registry              Images, and logins to registries
  node, cluster                Servers, and the swarm as a whole
  dashboard, alert             Monitoring, in a browser and by messages
  user, audit                  Access for people and CI, and who did what
  completion, version          This program

SwarmKit's low-level objects:
  task, network, volume (CSI only), extension, resource, watch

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
        # If an update fails, roll back the whole deployment.
        com.swarmkit.stack.on-failure: rollback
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
