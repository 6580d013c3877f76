# Runs the sample's scheduler with a standby. docs/frameworks/stateful.md explains it.
id: /shop/cache-scheduler
cmd: PROFFER_MASTER=$PROFFER_TASK_MASTERS exec ./database "$NAME" shop "$IMAGE" "$REVISION"
fetch:
  - {uri: "file:///home/shop/database", executable: true}
cpus: 0.1
mem: 64
instances: 2
constraints: [[hostname, UNIQUE]]
secrets:
  token: {source: "secret:/shop/token"}
env:
  NAME: cache
  IMAGE: redis
  REVISION: "1"
  PROFFER_TOKEN: {secret: token}
