# django.sh replaces the words between @ signs. The programs note their starts in its directory, which all agents share.
id: /shop/db
user: ann
cpus: 0.25
mem: 256
cmd: |
  set -e
  PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1):$PATH
  if [ ! -d data/db ]; then
    rm -rf data/new
    initdb -D data/new -U shop -E UTF8 -A scram-sha-256 --pwfile password
    echo 'host all all all scram-sha-256' >> data/new/pg_hba.conf
    mv data/new data/db
  fi
  echo db >>@DIRECTORY@/db.starts
  exec postgres -D data/db -h 0.0.0.0 -p $PORT0 -c unix_socket_directories=
labels: {VIP_0: "/db:5432", HAPROXY_0_ENABLED: "false"}
secrets: {password: {source: "secret:/shop/db-password"}}
container:
  type: MESOS
  volumes:
    - {containerPath: data, mode: RW, persistent: {size: 200}}
    - {containerPath: password, secret: password}
healthChecks:
  - {protocol: COMMAND, command: {value: "pg_isready -h 127.0.0.1 -p $PORT0"}, intervalSeconds: 2, delaySeconds: 1}
---
id: /shop/queue
user: ann
cpus: 0.1
mem: 64
cmd: exec redis-server --port $PORT0 --protected-mode no --dir data --appendonly yes
labels: {VIP_0: "/queue:6379", HAPROXY_0_ENABLED: "false"}
container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 50}}]}
healthChecks: [{protocol: TCP, intervalSeconds: 2}]
---
id: /shop/migrate
user: ann
cpus: 0.25
mem: 128
cmd: cd @DIRECTORY@/@MIGRATE@ && echo @MIGRATE@ >>../migrate.starts && exec python3 -m django migrate
runOnce: true
dependencies: [/shop/db]
@SHARED@
---
id: /shop/web
user: ann
cpus: 0.25
mem: 192
instances: @WEBS@
cmd: cd @DIRECTORY@/@WEB@ && echo @WEB@ $SECRET_KEY >>../web.starts &&
  exec python3 -m gunicorn --preload -b :$PORT0 shop.wsgi
dependencies: [/shop/migrate, /shop/queue]
labels: {HAPROXY_0_VHOST: shop.test}
healthCheckHost: shop.test
healthChecks: [{protocol: HTTP, path: /, intervalSeconds: 1}]
@SHARED@
---
id: /shop/worker
user: ann
cpus: 0.25
mem: 400
instances: @WORKERS@
cmd: cd @DIRECTORY@/@WORKER@ && exec python3 -m celery -A shop.tasks worker --concurrency 4 --loglevel info
dependencies: [/shop/migrate, /shop/queue]
taskKillGracePeriodSeconds: 60
@SHARED@
