# Releases an app wrongly and correctly while requests flow. None may fail, and no fix needs --force.
# shellcheck shell=bash disable=SC2016
source "$(dirname "$0")/prelude.sh"

serve() { echo "cmd=echo $1 >index.html; touch ${2:-health}; exec ${4:-} busybox httpd -f -p \$PORT${3:-0}"; }
check() { echo "{\"protocol\": \"HTTP\", \"path\": \"$1\", \"portIndex\": ${2:-0}, \"intervalSeconds\": 1}"; }
get() { curl -fsS -m 10 -H 'Host: shop.test' http://10.0.0.5/; }
fails() { if proffer app update /shop "$@" &>said; then cat said && false; fi; }
instances() { proffer app show /shop --json | python3 -c 'import json, sys; print(*(one["id"] for one in json.load(sys.stdin)["tasks"]), sep="\n")'; }

proffer app add /shop "$(serve one)" cpus=0.1 mem=32 instances=2 'portDefinitions=[{"name": "http"}]' \
    labels.HAPROXY_0_VHOST=shop.test "healthChecks=[$(check /health)]"
eventually 'get | is one'
instances >first
while :; do
    get >>answers 2>>failures || true
    sleep 0.05
done &
trap "kill $!" EXIT

fails "$(serve crashing health 0 'timeout -s KILL 4')"
grep 'is in a crash loop' said
fails "$(serve one)" "healthChecks=[$(check /helth)]" --timeout 15s
grep 'timed out' said
fails "$(serve unwell other)" "healthChecks=[{\"protocol\": \"TCP\", \"intervalSeconds\": 1}, $(check /health)]" --timeout 15s
grep 'timed out' said
fails labels.HAPROXY_0_MODE=htp
grep HAPROXY_0_MODE said
fails labels.HAPROXY_0_BACKEND_TLS=true
grep 'plain HTTP' said
fails "$(serve one)" "healthChecks=[$(check /health)]" labels.HAPROXY_0_SSL_CERT=/etc/ssl/missing.pem --timeout 25s
grep 'could not serve the new version: HAPROXY_0_SSL_CERT' said
# This release knows its old name and its address, but not the new name that it asks for.
picky='cmd=echo one >index.html; mkdir cgi-bin; printf "#!/bin/sh\n%s\n" "[ \$HTTP_HOST != new.test ] || echo Status: 400 Bad; echo; echo" >cgi-bin/up'
fails "$picky; chmod +x cgi-bin/up; exec busybox httpd -f -p \$PORT0" "healthChecks=[$(check /cgi-bin/up)]" \
    labels.HAPROXY_0_SSL_CERT=null labels.HAPROXY_0_VHOST=new.test,shop.test --timeout 25s
grep 'health check of port 0 for the host name new.test' said
instances | grep -cFf first | is 2

proffer app update /shop "$(serve two moved)" "healthChecks=[$(check /moved)]" labels.HAPROXY_0_VHOST=shop.test
proffer app update /shop "$(serve three health 1)" 'portDefinitions=[{"name": "admin"}, {"name": "http"}]' \
    labels.HAPROXY_0_VHOST=null labels.HAPROXY_1_VHOST=shop.test "healthChecks=[$(check /health 1)]"
get | is three
echo "$(wc -l <answers) requests"
grep -vx crashing answers | sort -u | is 'one three two'
is '' <failures
