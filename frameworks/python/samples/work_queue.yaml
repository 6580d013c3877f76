# Runs the work queue's scheduler with a standby. The agents need a Python that has the package proffer.
id: /shop/work-queue
# The program is on a disk that the agents share. Without one, add `fetch` with its URL.
cmd: >-
  PROFFER_MASTER=$PROFFER_TASK_MASTERS
  exec python3 /home/shop/work_queue.py serve --role shop --host "$HOST" --port "$PORT0"
cpus: 0.1
mem: 128
instances: 2
constraints: [[hostname, UNIQUE]]
secrets:
  token: {source: "secret:/shop/token"}
  queue: {source: "secret:/shop/work-queue"}
env:
  PROFFER_TOKEN: {secret: token}
  WORK_QUEUE_SECRET: {secret: queue}
