# The manual's PostgreSQL keeps its rows through a restart, a change that cannot work, and two moves.
# shellcheck shell=bash disable=SC2016
source "$(dirname "$0")/prelude.sh"

sql() { proffer run --env PGPASSWORD=first -- psql -XAtq -h postgres.vip.proffer -U postgres -c "$1"; }
rows() { eventually "sql 'SELECT name FROM steps' | is '$1'"; }
agent() { proffer app show /shop/db | grep -o 'node[12]'; }

example reference/services/volumes.md postgres: >db.yaml
sed 's|containerPath: /var/lib/postgresql/data|containerPath: data|; s|/shop/db$|/shop/wrong|; /VIP_0/d' db.yaml >wrong.yaml
echo first | proffer secret set /shop/db-password
proffer apply -f db.yaml 2>&1 | tee said
if grep warning said; then false; fi
eventually "sql \"CREATE TABLE steps (name text); INSERT INTO steps VALUES ('created')\""

# A client notes for how long it is refused.
proffer app add /shop/client cpus=0.1 mem=32 cmd='while :; do pg_isready -q -t 1 -h postgres.vip.proffer && date +%s.%N; sleep 0.05; done'
eventually 'proffer logs /shop/client | grep -q .'
proffer app restart /shop/db
rows created
proffer logs /shop/client | awk 'NR > 1 && $1 - last > gap { gap = $1 - last } { last = $1 } END { print "refused for", gap, "s" }'
proffer app rm /shop/client

for change in mem=100000 "constraints=[[\"hostname\", \"UNLIKE\", \"$(agent)\"]]"; do
    if proffer app update /shop/db "$change" 2>said; then false; fi
    grep 'where its volume is' said
done
for _ in 1 2; do
    to=$(agent | tr 12 21)
    sql "INSERT INTO steps VALUES ('$to')"
    expected=$(sql 'SELECT name FROM steps' | paste -s -d ' ')
    example operate/routine.md 'volume export' | sed "s/NEW_HOST/$to/" | as_operator bash
    rows "$expected"
    agent | is "$to"
done

# Only the image knows this user, and PostgreSQL insists on owning its directory.
sed 's|/shop/db$|/shop/own|; /VIP_0/d; $ a user: "999"' db.yaml | as_operator proffer apply -f - --timeout 90s
# The command prints the warning although this deployment fails.
if proffer apply -f wrong.yaml 2>said; then false; fi
grep 'warning: /shop/wrong: its image keeps data in /var/lib/postgresql/data' said
proffer app rm /shop/wrong
# Each agent has built the image itself, so it has two ids.
proffer app add /shop/both cpus=0.1 mem=32 cmd='exec busybox sleep 1000' container.docker.image=postgres:17 instances=2 \
    'constraints=[["hostname", "UNIQUE"]]' --timeout 90s
proffer app versions /shop/both | grep sha256:
