# The manual's apps that need programs of the user. The agents fetch those from the laptop.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

python -m http.server 8000 &>requests &
server=$!
trap 'kill $server' EXIT
eventually 'curl -fsS laptop:8000'
program() { { echo '#!/bin/sh' && cat; } | install /dev/stdin "$1"; }
fetch='[{"uri": "http://laptop:8000/programs.tar"}]'

program migrate <<<'curl -fs laptop:8000/?migrated'
program serve <<<'curl -fs laptop:8000/?serving && exec sleep 1000'
# shellcheck disable=SC2016
program database <<<'hostname >>data/hosts && exec python3 -m http.server -d data $2'
install /dev/stdin orders <<'END'
#!/usr/bin/python3
import concurrent.futures, grpc, sys
server = grpc.server(concurrent.futures.ThreadPoolExecutor())
calls = {"Place": grpc.unary_unary_rpc_method_handler(lambda order, _: b"placed " + order)}
server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("Orders", calls)])
server.add_insecure_port(f"0.0.0.0:{sys.argv[2]}")
server.start()
server.wait_for_termination()
END
tar -cf programs.tar migrate serve database orders -C /opt/python/lib/python3*/site-packages grpc typing_extensions.py

example reference/services/releases.md /shop/migrate, | sed "s|}\$|, fetch: $fetch}|" >shop.yaml
proffer apply -f shop.yaml
eventually "grep -oE 'migrated|serving' requests | is 'migrated serving'"
# No release waits for this migration, so only the command can report its failure.
sed 's|\./migrate|"sleep 3; exit 1"|' shop.yaml >failing.yaml
if proffer apply -f failing.yaml &>said; then false; fi
grep 'failed permanently' said
proffer apply -f shop.yaml

example reference/services/pods.md /shop/pair >pair.yaml
proffer apply -f pair.yaml
eventually 'proffer logs /shop/pair/clock | grep UTC'

eval "$(example reference/services/traffic.md /orders) 'fetch=$fetch'"
cat >order.py <<'END'
import grpc
channel = grpc.insecure_channel("10.0.0.5:80", [("grpc.default_authority", "orders.example.com")])
print(channel.unary_unary("/Orders/Place")(b"tea").decode())
END
eventually "python order.py | is 'placed tea'"

# The database has a stable address, limits and a volume, in which it notes its agents.
{
    example reference/services/stable-addresses.md VIP_0
    example reference/operate/isolation.md resourceLimits
    example reference/services/volumes.md 'size: 100'
    echo "fetch: $fetch"
} >db.yaml
proffer apply -f db.yaml
hosts() { proffer run -- curl -fsS db.vip.proffer:5432/hosts; }
first=$(eventually hosts)
other=$(tr 12 21 <<<"$first")
example operate/routine.md 'volume export' | sed "s/NEW_HOST/$other/" | as_operator bash -e
eventually "hosts | is '$first $other'"

proffer run --docker busybox -- date | grep UTC
proffer app rm /orders
proffer group rm /shop
