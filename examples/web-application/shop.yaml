id: /shop/db
user: nobody
cpus: 0.5
mem: 256
cmd: |
  set -e
  PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1):$PATH
  if [ ! -d data/db ]; then
    rm -rf data/new
    initdb -D data/new -U shop -A scram-sha-256 --pwfile password
    echo 'host all all all scram-sha-256' >> data/new/pg_hba.conf
    mv data/new data/db
  fi
  exec postgres -D data/db -h 0.0.0.0 -p $PORT0 -c unix_socket_directories=
labels: {VIP_0: "/db:5432", HAPROXY_0_ENABLED: "false"}
secrets: {password: {source: "secret:/shop/db-password"}}
container:
  type: MESOS
  volumes:
    - {containerPath: data, mode: RW, persistent: {size: 200}}
    - {containerPath: password, secret: password}
healthChecks:
  - {protocol: COMMAND, command: {value: "pg_isready -h 127.0.0.1 -p $PORT0"}, intervalSeconds: 1, delaySeconds: 1}
---
id: /shop/migrate
user: nobody
cpus: 0.1
cmd: psql -Xc 'CREATE TABLE IF NOT EXISTS visits AS SELECT 0 AS count'
runOnce: true
runOncePolicy: {maxAttempts: 5}
dependencies: [/shop/db]
secrets: {password: {source: "secret:/shop/db-password"}}
env: {PGHOST: db.vip.proffer, PGUSER: shop, PGDATABASE: postgres, PGPASSWORD: {secret: password}}
---
id: /shop/web
user: nobody
cpus: 0.1
instances: 2
cmd: exec python3 web.py
dependencies: [/shop/migrate]
labels: {HAPROXY_0_VHOST: shop.localhost}
secrets:
  password: {source: "secret:/shop/db-password"}
  program: {source: "config:/shop/web.py"}
env: {PGHOST: db.vip.proffer, PGUSER: shop, PGDATABASE: postgres, PGPASSWORD: {secret: password}}
container: {type: MESOS, volumes: [{containerPath: web.py, secret: program}]}
healthChecks: [{protocol: TCP, intervalSeconds: 1}]
