# What a site has besides its machines: Proffer's package, the shared /home, a name server and a Docker registry.
# shellcheck shell=bash disable=SC2154

start() {
    ln -s "$("$here/image.sh")" "$SITE/image"
    create_site_cgroups
    stop_after "$2"
    mkdir "$SITE"/{home,names}
    install -d -m 700 -o 4101 -g 4100 "$SITE/home/ann"
    install -d -m 700 -o 4102 -g 4100 "$SITE/home/bob"
    start_servers
    install_package "$1" installed
}

# The laptop and the login node get this build instead of the package, once they are added.
use_client() {
    local prefix=$SITE/prefix archive=$SITE/client.tar.gz
    mkdir -p "$prefix/bin"
    strip -o "$prefix/bin/proffer" "${1:?give the binary of the client}"
    PROFFER_COMPRESSION=1 "$here/../../packaging/archive.sh" "$prefix" "$archive" --client
    install_package "$archive" installed-client
    rm -r "$prefix" "$archive"
}

stop() {
    mapfile -t groups <"$SITE/cgroups"
    await "the site has stopped" remove_cgroups "${groups[@]}"
    rm -f "$SITE"/*/{files,init}
}

# The watcher has its own session, so that it outlives Ctrl-C and SIGKILL. By then, the site's directory may be gone.
stop_after() {
    mapfile -t groups <"$SITE/cgroups"
    setsid --fork env --chdir / bash -c "$(declare -f await fail remove_cgroups)
        tail --pid $1 --sleep-interval 0.2 --follow /dev/null
        await 'the site has stopped' remove_cgroups ${groups[*]@Q}" </dev/null &>/dev/null
}

start_servers() (
    enter_new_cgroups gateway
    exec </dev/null &>>"$SITE/gateway.log"
    # shellcheck disable=SC2016
    setsid --fork unshare --mount sh -c 'mount --bind "$SITE/names" "$SITE/image/system/mnt" &&
        exec chroot "$SITE/image/system" "$@"' sh dnsmasq --no-daemon --no-resolv --no-hosts --hostsdir /mnt \
        --bind-interfaces --listen-address "$gateway" --domain site.test --expand-hosts --local '/#/'
    setsid --fork "$SITE/image/system/usr/bin/docker-registry" serve /dev/stdin <<END
version: 0.1
log: {level: error, accesslog: {disabled: true}}
http: {addr: "$gateway:5000"}
storage:
  filesystem: {rootdirectory: "$SITE/image/system/var/lib/docker-registry"}
  maintenance: {readonly: {enabled: true}}
END
)

# build_package BINARY OUTPUT: the package lacks only its manuals and its compression, which take long.
build_package() {
    local prefix=$SITE/prefix
    mkdir -p "$prefix"/{bin,share/zsh/site-functions,share/doc/proffer}
    cp "$here/../../LICENSE" "$prefix/share/doc/proffer/"
    strip -o "$prefix/bin/proffer" "$1"
    DPKG_DEB_COMPRESSOR_TYPE=none "$here/../../packaging/debian/build.sh" "$prefix" "$("$1" --version | cut -d ' ' -f 2)" "$2"
    rm -r "$prefix"
}

# The package or the archive is installed once, into a layer below the machines' disks: install_package FILE LAYER
install_package() {
    local package=$SITE/$2/package install='dpkg --install /package'
    cp -r "$here/files" "$SITE/$2"
    chmod -R a+rX "$SITE/$2"
    case $1 in
    *.deb) cp "$1" "$package" ;;
    *.tar.gz)
        cp "$1" "$package"
        install='tar -xzf /package --strip-components 1 --no-overwrite-dir -C /usr/local && systemd-sysusers proffer.conf'
        # systemd-tmpfiles needs /proc.
        install+=' && mount -t proc proc /proc && systemd-tmpfiles --create proffer.conf'
        ;;
    *) build_package "$1" "$package" ;;
    esac
    mkdir "$SITE"/{root,work}
    # With `volatile`, the unmount does not wait for all writes of the real machine.
    unshare --mount --wd "$SITE" sh -ec 'mount -t overlay overlay -o volatile,lowerdir=image/system,upperdir=$2,workdir=work root
        env -i PATH=/usr/sbin:/usr/bin chroot root sh -c "$1"' sh "$install" "$2" >/dev/null
    rm -r "$package" "${SITE:?}"/{root,work}
}
