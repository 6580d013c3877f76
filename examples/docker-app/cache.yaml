# Redis from its image. It keeps its data in a persistent volume, and has the address cache.vip.proffer:6379.
# It has no password, so every task of the cluster can use it.
id: /examples/cache
cpus: 0.1
mem: 64
args: [redis-server, --dir, /data, --appendonly, "yes", --protected-mode, "no"]
networks: [{mode: container/bridge}]
container:
  docker: {image: redis}
  portMappings: [{containerPort: 6379}]
  volumes: [{containerPath: /data, mode: RW, persistent: {size: 100}}]
healthChecks: [{protocol: TCP, intervalSeconds: 1}]
labels: {VIP_0: "/cache:6379", HAPROXY_0_ENABLED: "false"}
