import type { Example } from '../../command-tree.js';

/** By command: the purpose of each example, and what follows the command's name. The simplest comes first. */
export const EXAMPLES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'stack deploy': {
    'Build and deploy the project in this directory, as the stack shop': 'shop',
    'Only show what would change': 'shop --plan',
    'Adopt the project that runs under Compose, with its data': 'shop --adopt',
    'Deploy from CI, with a second file': 'shop --yes -f compose.yaml -f prod.yaml',
    'Deploy a copy that expires after three days': 'shop-pr-12 --preview 3d',
    'Back up its volumes before the migrations run': 'shop --backup',
    'Build and change only the service web': 'shop web',
  },
  'stack env import': {
    'Store the .env of the project in this folder': 'shop',
    'Store another file in its place': 'shop prod.env',
  },
  'stack env set': {
    'Change a variable for the next deployment': 'shop LOG_LEVEL=debug',
    'Read the value from standard input': 'shop API_KEY',
  },
  'stack env ls': { 'List the names': 'shop', 'Print an env file with the values': 'shop --print' },
  'stack env remove': { 'Remove a variable': 'shop LOG_LEVEL' },
  'stack ls': { 'List the stacks of a swarm on another machine': '--context prod' },
  'stack ps': { 'Show where the tasks run, and why earlier ones ended': 'shop --all' },
  'stack logs': {
    'Follow the logs of the service web': 'shop web --follow --tail 20',
    'Show the last hour of all services': 'shop --since 1h',
    'Search last night, also in removed containers': 'shop --since 12h --until 8h --grep timeout',
  },
  'stack run': { 'Run a command in a new container of the service web': 'shop web rake db:seed' },
  'stack exec': {
    'Open a shell in the service web': 'shop web',
    'Run a command; options go before the stack': '-u postgres shop db psql',
  },
  'stack cp': { 'Copy a file from the service web to this directory': 'shop web:/etc/app.conf .' },
  'stack port-forward': { 'Reach the database at 127.0.0.1:15432': 'shop db 15432:5432' },
  'stack stop': { 'Stop all services, and keep their data and logs': 'shop', 'Stop one service': 'shop worker' },
  'stack start': { 'Start all stopped services': 'shop' },
  'stack restart': { 'Restart the service web': 'shop web' },
  'stack history': { 'List the revisions that you can roll back to': 'shop' },
  'stack rollback': {
    'Go back to the last deployment that worked': 'shop',
    'Show what going back to revision 3 would change': 'shop --to 3 --plan',
  },
  'stack remove': {
    'Remove the stack, and keep its volumes': 'shop',
    'Delete its volumes too': 'shop --volumes',
    'Hand the stack back to Compose, with its current data': 'shop --to-compose',
  },
  'service create': { 'Run two web servers': '--name web --image nginx --replicas 2' },
  'service update': {
    'Set one variable in the service web of shop, until the next deployment': 'shop_web --env-add DEBUG=1',
    'Change the image': 'shop_web --image nginx:1.29',
  },
  'service scale': { 'Run three tasks of the service web of shop, until the next deployment': 'shop_web=3' },
  'service restart': { 'Replace the tasks of the service web of shop': 'shop_web' },
  'service logs': { 'Follow the service web of shop': 'shop_web --follow --tail 20' },
  'service run': { 'Run the cron job report of shop now': 'shop_report' },
  'service top': { 'Print the CPU and memory usage once': '--once' },
  'task exec': { 'Open a shell in the second replica of the service web of shop': 'shop_web.2' },
  'task cp': { 'Copy a file to this directory': 'shop_web.1:/etc/app.conf .' },
  'task why': { 'Ask why a task waits, or how it ended': 'shop_web.1' },
  'data ls': { 'List the volumes, with their nodes and last backups': '' },
  'data backup': { 'Back up now; for the schedule that this needs, see swarmctl help labels': '--stack shop' },
  'data snapshots': { 'List the backups of the volume pg of shop': 'shop_pg' },
  'data restore': {
    'Go back to the newest backup of a volume': 'shop_pg',
    'Test that backup, and change nothing': 'shop_pg --test',
    'Restore it although its database does not start in that test': 'shop_pg --skip-start',
    'Restore the volumes that were on a lost node': '--stack shop',
  },
  'data export': { 'Get one file from the newest backup; redirect the output': 'shop_uploads logos/shop.png' },
  'data move': { 'Move a volume, and the services that use it': 'shop_pg --to node2' },
  'cluster history': { 'Show what happened to a stack last night': '--since 12h --stack shop' },
  'cluster doctor': { 'Check a swarm on another machine': '--context prod' },
  'cluster backup': {
    'From now on, back up to a restic repository, which volumes use too':
      '--to restic.env --recovery-file prod.recovery',
    'Back up to that repository now': '',
    'Write one backup to a file': 'swarm.bak',
  },
  'node add': {
    'Create a swarm on a server': 'root@node1 --init',
    'Add a worker': 'root@node2',
    'Restore a lost swarm on a new server': 'root@node1 --restore prod.recovery',
  },
  'node upgrade': { 'Upgrade two servers, one after the other': 'root@node1 root@node2' },
  'node drain': {
    "Start replacements elsewhere, and then stop the node's tasks": 'node2',
    'Move its volumes too': 'node2 --move-data',
  },
  'node update': { 'Give a node a label for placement constraints': 'node2 --label-add disk=ssd' },
  'proxy enable': { 'Start the proxy; to give a service a domain, see swarmctl help labels': '' },
  'certificate order': { 'Get a wildcard certificate': "'*.example.org' --dns cloudflare --env-file dns.env" },
  'secret create': { 'Store a file as a secret': 'db_password --file password.txt' },
  'registry login': {
    'Let the nodes pull private images; it asks for the password': 'registry.example.org/shop --username ci',
  },
  'alert add': { 'Send problems to the webhook whose URL is in a file': 'ops --url-file hook.txt' },
  'user add': { 'Let CI deploy one stack': 'ci --role deploy --stack shop --out ./ci' },
};

/** @param path the names that lead to a command, without the program's. */
export function examplesOf(path: readonly string[]): readonly Example[] {
  return Object.entries(EXAMPLES[path.join(' ')] ?? {}).map(([purpose, rest]) => ({
    purpose,
    line: ['swarmctl', ...path, rest].join(' ').trim(),
  }));
}
