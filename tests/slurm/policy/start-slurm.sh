#!/usr/bin/env bash
# Like ../start-slurm.sh, but with MariaDB, slurmdbd, the accounts of accounts.txt and the settings of partitions.conf.
# The database has no passwords, so only start this in a network namespace of its own.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
mkdir -p "$1"
cd "$1"
trap 'kill $(jobs -p); wait' EXIT
trap 'exit 0' TERM

# Repeats a command until it succeeds, and shows its last error after a minute.
retry() {
    local deadline=$((SECONDS + 60))
    until "$@" &>/dev/null; do
        ((SECONDS < deadline)) || { "$@" && return; exit 1; }
        sleep 0.2
    done
}

database=(--no-defaults --user=root --datadir="$PWD/database" --innodb-flush-log-at-trx-commit=0)
# Without --rpm, it would change the owner of a directory in /usr/lib.
mariadb-install-db "${database[@]}" --rpm --skip-test-db
mariadbd "${database[@]}" --socket="$PWD/database.socket" --bind-address=127.0.0.1 --skip-grant-tables &
retry mariadb-admin --no-defaults --socket="$PWD/database.socket" ping

# slurmdbd reads its file from the directory of SLURM_CONF. slurm.conf appears there only when the accounts exist.
export SLURM_CONF=$PWD/accounting.conf
cat >accounting.conf <<END
ClusterName=real
SlurmctldHost=$(hostname -s)(127.0.0.1)
AuthType=auth/none
AccountingStorageType=accounting_storage/slurmdbd
AccountingStorageHost=127.0.0.1
END
install -m 600 /dev/stdin slurmdbd.conf <<END
AuthType=auth/none
DbdHost=localhost
SlurmUser=root
PidFile=$PWD/slurmdbd.pid
StorageType=accounting_storage/mysql
StorageHost=127.0.0.1
StorageUser=root
END
slurmdbd -D &
retry sacctmgr list cluster
while read -ra words; do sacctmgr --immediate "${words[@]}"; done <"$here/accounts.txt"

"$here/../start-slurm.sh" "$PWD" "$2" "$here/partitions.conf" &
# The database learns of GPUs from slurmctld, which misses changes while it starts. Only a new value is a change.
limit_gpus() {
    for gpus in 2 1; do sacctmgr --immediate modify account physics set GrpTRES=gres/gpu=$gpus; done
    scontrol show assoc_mgr flags=assoc accounts=physics | grep "GrpTRES=.*gres/gpu=1"
}
retry limit_gpus
touch ready
wait
