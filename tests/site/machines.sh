# The life of one machine. Each function takes the machine's name first.
# shellcheck shell=bash disable=SC2154

disk_size=6G

has_shared_home() { [[ $1 = node* || $1 = login ]]; }
is_workstation() { [[ $1 = laptop || $1 = login ]]; }

on() {
    local name=${1#*@} user=root init path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin home=/root
    [[ $1 != *@* ]] || user=${1%@*}
    [ "$user" = root ] || home=/home/$user
    ! is_workstation "$name" || path=/opt/python/bin:$path
    read -r init 2>/dev/null <"$SITE/$name/init" || fail "$name is off"
    join_cgroups < <(cgroups_of "$init")
    exec nsenter --all --target "$init" /usr/bin/env --ignore-environment --default-signal --chdir "$home" \
        HOME="$home" USER="$user" LOGNAME="$user" SHELL=/bin/bash LANG=C.UTF-8 PATH="$path" TERM="${TERM:-dumb}" \
        setpriv --reuid "$user" --regid "$([ "$user" = root ] && echo root || echo people)" --init-groups \
        bash --norc ${2+-c "${*:2}"}
}

create() {
    [[ $1 =~ ^[a-z][a-z0-9]{0,11}$ ]] || fail "a machine's name has up to 12 small letters and digits, unlike '$1'"
    mkdir "$SITE/$1" "$SITE/$1"/{disk,root}
    set_address "$1" "$2"
}

add() {
    create "$1" "${2:?give an address}"
    mkdir -p "$SITE/$1"/disk/{upper/etc,work,docker}
    echo "$1" >"$SITE/$1/disk/upper/etc/hostname"
    tr -d - </proc/sys/kernel/random/uuid >"$SITE/$1/disk/upper/etc/machine-id"
    mkfs.ext4 -q -m 0 -E assume_storage_prezeroed=1 -d "$SITE/$1/disk" "$SITE/$1/disk.img" $disk_size >/dev/null
    boot "$1"
    if has_shared_home "$1"; then
        (on "$1" 'groupadd -g 4100 people && useradd -u 4101 -g people -s /bin/bash ann && useradd -u 4102 -g people -s /bin/bash bob')
    elif [ "$1" = laptop ]; then
        (on "$1" 'groupadd people && useradd --create-home -g people -s /bin/bash ann')
    fi
    [[ $1 != node* ]] || (on "$1" 'systemctl --quiet enable --now docker')
}

clone() {
    create "${2:?give a new name}" "${3:?give an address}"
    [ ! -e "$SITE/$1/init" ] || { freeze "$1" && sync --file-system "$SITE/$1/files/"; }
    cp --sparse=always "$SITE/$1/disk.img" "$SITE/$2/"
    [ ! -e "$SITE/$1/init" ] || thaw "$1"
    boot "$2"
}

set_address() {
    echo "$2" >"$SITE/$1/address"
    echo "$2 $1" >"$SITE/names/$1"
}

# Prints the commands that give a machine its address. The hardware address follows it, so no neighbour has a stale one.
network_commands() {
    local address
    address=$(<"$SITE/$1/address")
    echo "ip link set eth0 address 02:00:00:00:01:$(printf %02x "${address##*.}") up && ip -4 address flush dev eth0 &&
        ip address add $address/24 dev eth0 && ip route replace default via $gateway"
}

readdress() {
    set_address "$1" "${2:?give an address}"
    [ ! -e "$SITE/$1/init" ] || on "$1" "$(network_commands "$1")"
}

# Prints two of this machine's CPUs, so that agents have the same size everywhere.
choose_cpus() {
    /usr/bin/python3 -c 'import os, random; print(*sorted(os.sched_getaffinity(0), key=lambda _: random.random())[:2])'
}

run_container() {
    local machine=$SITE/$1 layers=../installed:../image/system options=()
    if is_workstation "$1"; then
        [ ! -d "$SITE/installed-client" ] || layers=../installed-client:../image/system
        layers=../image/workstation:$layers
    fi
    ! has_shared_home "$1" || options+=(--bind "$SITE/home:/home")
    enter_new_cgroups "$1"
    # The mounts vanish with the machine. With `nobarrier`, its syncs do not wait for the other users of the real disk.
    # nspawn names its files in /run after the machine, and other sites have the same names.
    SYSTEMD_NSPAWN_API_VFS_WRITABLE=network SYSTEMD_NSPAWN_TMPFS_TMP=0 exec setsid --fork unshare --mount --wd "$machine" sh -ec "
        echo \$\$ >container
        mount -t tmpfs tmpfs /run
        mount -o loop,nobarrier disk.img disk
        mount -t overlay overlay -o lowerdir=$layers,upperdir=disk/upper,workdir=disk/work root
        exec systemd-nspawn \"\$@\"" sh \
        --quiet --register=no --keep-unit --console=passive --resolv-conf=off --timezone=off --link-journal=no \
        --machine "$1" --directory "$machine/root" --network-bridge br0 --cpu-affinity "$(choose_cpus)" \
        --capability CAP_IPC_LOCK --system-call-filter '@keyring bpf' \
        --bind "$machine/disk/docker:/var/lib/docker" --bind "$machine.log:/run/journal.log" "${options[@]}" \
        sh -ec "ip link set host0 name eth0; $(network_commands "$1")
            findmnt --list --noheadings --types cgroup --output TARGET | xargs -rn 1 mount -o remount,bind,rw
            exec /sbin/init"
}

has_booted() {
    local init
    init=$(pgrep --exact systemd --parent "$(<"$SITE/$1/container")") || return
    [[ $(nsenter --all --target "$init" systemctl is-system-running --wait) =~ ^(running|degraded)$ ]] || return
    echo "$init" >"$SITE/$1/init"
    ln -s "/proc/$init/root" "$SITE/$1/files"
}

boot() {
    [ ! -e "$SITE/$1/init" ] || fail "$1 is on already"
    : >"$SITE/$1/container"
    (run_container "$1") </dev/null &>>"$SITE/$1.log"
    await "$1 has booted" has_booted "$1"
}

is_unmounted() {
    [ -z "$(losetup --associated "$SITE/$1/disk.img")" ]
}

power_off() {
    # The link goes first, so that no peer hears that its connections have ended. A shutdown has removed it already.
    ip link delete "vb-$1" 2>/dev/null || true
    rm -f "$SITE/$1"/{files,init}
    mapfile -t groups < <(cgroups_named "$1")
    await "$1 is off" remove_cgroups "${groups[@]}"
    await "the disk of $1 is free" is_unmounted "$1"
}

reboot() {
    # This signal makes systemd shut down.
    kill -s RTMIN+4 "$(<"$SITE/$1/init")"
    await "$1 has shut down" test ! -e "$SITE/$1/files/"
    power_off "$1"
    boot "$1"
}

freeze() {
    echo 1 >"$(unified_cgroup "$1")/cgroup.freeze"
    await "$1 is frozen" grep -x 'frozen 1' "$(unified_cgroup "$1")/cgroup.events"
}

thaw() { echo 0 >"$(unified_cgroup "$1")/cgroup.freeze"; }

disconnect() { ip link set "vb-$1" nomaster; }
connect() { ip link set "vb-$1" master br0; }

fill() { on "$1" "! fallocate --length $disk_size /var/filler 2>/dev/null && ! cat /dev/zero 2>/dev/null >>/var/filler"; }
free() { on "$1" 'rm /var/filler'; }
