# Starts Podman's service in the directory of a test's engine. Only it sees the mounts.
# shellcheck shell=sh
mount -t tmpfs tmpfs /var/lib
mount -t tmpfs tmpfs /dev/shm
mkdir -p "$HOME/.config/containers"
echo '{"default": [{"type": "insecureAcceptAnything"}]}' >"$HOME/.config/containers/policy.json"
# Docker accepts registries on loopback without TLS by itself.
for port in 5000 5001 5002; do
    printf '[[registry]]\nlocation = "localhost:%s"\ninsecure = true\n' $port
done >registries.conf
cat >containers.conf <<'END'
[containers]
default_ulimits = []
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
END
export CONTAINERS_CONF="$PWD/containers.conf" CONTAINERS_REGISTRIES_CONF="$PWD/registries.conf"
exec podman --root "$PWD/data" --runroot /run/podman --storage-driver overlay \
    system service --time 0 "unix://$PWD/docker.sock"
