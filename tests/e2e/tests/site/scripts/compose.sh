# The manual's commands for Docker, with a Compose project that mounts a folder of the laptop.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

mkdir -p shop/site && cd shop
echo 'from the laptop' >site/index.html
cat >compose.yaml <<'END'
services:
  web: {image: busybox, command: httpd -f -h /site, volumes: [./site:/site], ports: ["8000:80"], stop_signal: SIGKILL}
  cache: {image: redis}
END
proffer docker connect >../variables 2>../errors &
connection=$!
trap 'kill $connection; cat ../errors >&2' EXIT
eventually 'grep DOCKER_HOST ../variables'
# shellcheck source=/dev/null
source <(grep ^export ../variables)

example run/docker.md 'compose up' | bash -e | sed 's/node[12]/node/' | sort |
    is 'hello shop-cache-1 node shop-web-1 node'
eventually "curl -fsS 10.0.0.5:8000 | is 'from the laptop'"
docker compose exec -T cache wget -qO- web | is 'from the laptop'
docker compose down
docker ps --all --quiet | is ''
