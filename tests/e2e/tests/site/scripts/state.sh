# `create` stores an app with a secret and a volume, and a job. `check` proves that all of them still work.
# shellcheck shell=bash disable=SC2016
source "$(dirname "$0")/prelude.sh"

if [ "$1" = create ]; then
    echo sesame | proffer secret set /ann/password
    cat >notes.yaml <<'END'
id: /ann/notes
cmd: echo "$PASSWORD" >>data/starts; echo "$(wc -l <data/starts) $(sort -u data/starts)"; exec sleep 10000
cpus: 0.1
mem: 32
container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 10}}]}
secrets: {password: {source: "secret:/ann/password"}}
env: {PASSWORD: {secret: password}}
END
    proffer apply -f notes.yaml
    proffer job submit --hold --job-name kept -- true
    echo 1 >~/starts
    exit
fi

eventually 'proffer app list && proffer job list'
proffer job list | grep kept
proffer app restart /ann/notes
echo $(($(cat ~/starts) + 1)) >starts
mv starts ~
eventually 'proffer logs /ann/notes | grep -x "$(cat ~/starts) sesame"'
proffer job submit --wait -- true
