# Runs the sample's scheduler with a standby. docs/reference/frameworks/stateful.md explains it.
id: /shop/cache-scheduler
# The program is on a disk that the agents share. Without one, add `fetch` with its URL.
cmd: PROFFER_MASTER=$PROFFER_TASK_MASTERS exec /home/shop/database "$NAME" shop "$IMAGE" "$REVISION"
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
