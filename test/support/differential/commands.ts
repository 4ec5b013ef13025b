import { fileURLToPath } from 'node:url';

const STACK = fileURLToPath(new URL('stack.yml', import.meta.url));
const STACK_JOBS = fileURLToPath(new URL('stack-jobs.yml', import.meta.url));
const CREATE = 'service create --detach --no-resolve-image';
const UPDATE = 'service update --detach --no-resolve-image';

/**
 * Commands for both engines, to be run in this order. Quoted words `'…'` keep their blanks. Each service has only one
 * network at a time, because clients sort networks by their random ids.
 */
export const SERVICE_COMMANDS: readonly string[] = [
  'node update --availability drain $node',
  'network create --driver overlay --attachable front',
  'network create --driver overlay back',
  `secret create --label a=b sec ${STACK}`,
  `config create --label a=b cfg ${STACK}`,
  `config create --template-driver golang expanded ${STACK}`,
  // All flags of create. After the rollback's monitoring period, stock would call it completed although no task runs.
  `${CREATE} --name all --constraint node.role==manager --constraint engine.labels.a!=b --cap-add NET_ADMIN --cap-add ALL
   --cap-drop CAP_CHOWN --config source=cfg,target=/etc/x,uid=1,gid=2,mode=0440 --container-label cl=1 --dns 10.1.1.1
   --dns-option ndots:3 --dns-search example.com --endpoint-mode dnsrr --entrypoint sleep --env A=1 --env B
   --generic-resource gpu=1 --group daemon --health-cmd true --health-interval 3s --health-retries 4
   --health-start-period 2s --health-timeout 5s --host foo:10.2.3.4 --hostname hn-{{.Task.Slot}} --init
   --isolation default --label l1=x --limit-cpu 0.5 --limit-memory 64m --limit-pids 100 --log-driver json-file
   --log-opt max-size=3m --mount type=tmpfs,target=/t,tmpfs-size=1m,tmpfs-mode=1777
   --mount type=bind,src=/etc,dst=/hostetc,readonly,bind-propagation=rslave
   --mount type=bind,src=/usr,dst=/hostusr,bind-recursive=disabled --mount type=npipe,src=a,dst=b
   --mount type=volume,src=v1,dst=/v1,volume-label=x=y,volume-nocopy,volume-driver=local,volume-opt=type=tmpfs
   --network name=front,alias=al,driver-opt=a=b --placement-pref spread=node.labels.x
   --publish mode=host,target=80 --read-only --replicas 2 --replicas-max-per-node 3 --reserve-cpu 0.1
   --reserve-memory 8m --restart-condition on-failure --restart-delay 1s --restart-max-attempts 3 --restart-window 10s
   --rollback-delay 1s --rollback-failure-action continue --rollback-max-failure-ratio .1 --rollback-monitor 2h
   --rollback-order start-first --rollback-parallelism 2 --secret source=sec,target=s,uid=5,gid=6,mode=0400
   --stop-grace-period 1s --stop-signal SIGINT --sysctl net.core.somaxconn=200 --tty --ulimit nofile=100:200
   --update-delay 1s --update-failure-action rollback --update-max-failure-ratio .2 --update-monitor 1s
   --update-order start-first --update-parallelism 3 --user nobody --workdir /tmp busybox 1000`,
  'service inspect all',
  'service inspect --pretty all',
  // All pairs of flags that add and remove.
  `${UPDATE} --args '10 01' --cap-add SYS_TIME --cap-drop NET_ADMIN --config-rm cfg --config-add source=cfg,target=/etc/y
   --constraint-add node.labels.a==b --constraint-rm node.role==manager --container-label-add c2=2
   --container-label-rm cl --dns-add 10.1.1.2 --dns-rm 10.1.1.1 --dns-option-add timeout:1 --dns-option-rm ndots:3
   --dns-search-add a.b --dns-search-rm example.com --env-add C=3 --env-rm A --env-rm B --generic-resource-add ssd=1
   --generic-resource-rm gpu --group-add adm --group-rm daemon --health-interval 4s --host-add bar:10.4.3.2
   --host-rm foo:10.2.3.4 --hostname hn2 --init=false --label-add l2=y --label-rm l1 --mount-add type=tmpfs,dst=/t2
   --mount-rm /t --network-rm front --network-add back --placement-pref-add spread=node.labels.y
   --placement-pref-rm spread=node.labels.x --publish-add mode=host,target=81
   --publish-rm 80 --read-only=false --replicas 1 --secret-rm sec --secret-add sec --sysctl-add net.core.somaxconn=201
   --ulimit-add nproc=100 --ulimit-rm nofile --user 0 --workdir / all`,
  'service inspect all',
  'service inspect --pretty all',
  'service update --detach --rollback all',
  'service inspect all',
  `${UPDATE} --no-healthcheck --sysctl-rm net.core.somaxconn --network-add back --network-rm front --force all`,
  'service inspect all',
  // Apart from start-first: with a fixed host port, stock would wait forever, and we stop the old task first.
  `${CREATE} --name fixed --publish mode=host,target=80,published=18080 busybox`,
  `${UPDATE} --publish-add mode=host,target=81,published=18081 --publish-rm 80 fixed`,
  'service inspect fixed',
  'service rm fixed',
  // Invalid values, one rule each, and contradictions.
  ...[
    '--limit-cpu 0.0001',
    '--limit-memory 1m',
    '--reserve-memory 1m',
    '--restart-delay -1s',
    '--restart-window -1s',
    '--update-delay -1s',
    '--update-monitor -1s',
    '--update-max-failure-ratio 2',
    '--update-order no',
    '--update-failure-action no',
    '--restart-condition no',
    '--isolation no',
    '--endpoint-mode no',
    '--mount type=no,dst=/a',
    '--mount type=tmpfs,dst=/a --mount type=tmpfs,dst=/a',
    '--health-cmd x --health-interval 1us',
    '--health-cmd x --health-timeout 1us',
    '--health-cmd x --health-start-period 1us',
    '--health-cmd x --health-retries=-1',
    '--hostname {{.No}}',
    '--env A={{',
    '--mount type=volume,src={{.No.No}},dst=/x',
    '--endpoint-mode dnsrr --publish 80:80',
    '--publish 80:80 --publish 80:81',
    '--publish published=80,target=80,mode=host --publish published=80,target=81',
    // Not "no": the id of a network may begin with that.
    '--network none-such',
    '--network ingress',
    '--secret none-such',
    '--config none-such',
    '--credential-spec config://none-such',
    '--replicas 9223372036854775808',
    '--mode global --replicas 3',
    '--mode replicated-job --update-delay 1s',
    '--mode global-job --max-concurrent 2',
  ].map((flags) => `${CREATE} --name no ${flags} busybox`),
  ...['no!', 'n.o', '-', 'x'.repeat(64)].map((name) => `${CREATE} --name=${name} busybox`),
  `${CREATE} --name no UPPER`,
  'secret rm sec',
  'config rm cfg',
  'network rm back',
  // Not the default columns: some short ids have no digit and look like a word.
  "service ls --filter mode=replicated --filter label=l1 --format 'table {{.Name}}\\t{{.Mode}}\\t{{.Replicas}}\\t{{.Ports}}'",
  'service ps --format {{.Name}}:{{.DesiredState}} all',
  'service ps --filter node=no all',
  'service rm all no',
];

/** This must succeed with every client before the rest can be compared. */
export const STACK_DEPLOYMENT = `stack deploy --resolve-image never --compose-file ${STACK} st`;

/**
 * Commands from the second deployment of the stack to its removal. Clients process the parts of a stack in any order.
 */
export const STACK_COMMANDS: readonly string[] = [
  `stack deploy --resolve-image never --compose-file ${STACK} --compose-file ${STACK_JOBS} st`,
  'stack ls',
  'stack services --format {{.Name}}:{{.Mode}}:{{.Replicas}}:{{.Ports}} st',
  'stack services --filter mode=global --format {{.Name}} st',
  'stack ps --format {{.Name}}:{{.DesiredState}}:{{.Node}} --filter name=st_web st',
  ...['web', 'everywhere', 'once', 'direct'].map((name) => `service inspect st_${name}`),
  'config inspect st_plain named',
  'secret inspect st_plain',
  'network inspect --format {{json .IPAM.Config}}{{json .Options}}{{.Internal}}{{.Attachable}}{{json .Labels}} st_back',
  // A repeated deployment must not duplicate anything or change secrets and configs.
  `${STACK_DEPLOYMENT} --prune`,
  'stack services --format {{.Name}}:{{.Mode}}:{{.Replicas}}:{{.Ports}} st',
  'stack rm st',
  'stack ls',
];
