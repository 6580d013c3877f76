# Releases a Docker app through Marathon's API, and visits it through HAProxy: marathon.sh CONTROL-MACHINE VERSION
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

proffer ca show >ca.pem
api() { curl -fsS --cacert ca.pem -u ":$(cat ~/token)" -H 'Content-Type: application/json' "https://$control:8080$1" "${@:2}"; }
control=$1 version=$2

api /v2/apps/site -X PUT -d @- <<END
{"id": "/site", "instances": 2, "cpus": 0.1, "mem": 32, "constraints": [["hostname", "GROUP_BY", "2"]],
 "cmd": "cd /tmp; echo $version on \$HOST >index.html; exec httpd -f -p 8000", "taskKillGracePeriodSeconds": 1,
 "container": {"type": "DOCKER", "docker": {"image": "busybox"}, "portMappings": [{"containerPort": 8000, "hostPort": 0}]},
 "networks": [{"mode": "container/bridge"}], "labels": {"HAPROXY_0_VHOST": "site.test"},
 "healthChecks": [{"protocol": "HTTP", "path": "/", "intervalSeconds": 1}]}
END
eventually 'api /v2/deployments | is []'
eventually "curl -fsS -H 'Host: site.test' 'http://$control/?[1-8]' | sort -u | is '$version on node1 $version on node2'"
