programs="$PROFFER_SANDBOX/mpi-programs"
agent_variables='PROFFER_SANDBOX MESOS_SANDBOX PROFFER_PROGRAM PROFFER_HOSTNAME PROFFER_AGENT_ID PROFFER_TASK_ID'
mkdir -p "$programs" || exit
{
  echo '#!/bin/sh'
  for name in HOME $agent_variables; do
    eval "printf 'export $name=\"\${$name-%s}\"\n' \"\$$name\""
  done
  printf 'exec "%s" step-shell "$@"\n' "$PROFFER_PROGRAM"
} >"$shell" || exit
for name in mpirun mpiexec mpirun.mpich mpiexec.mpich mpiexec.hydra; do
  program=$(command -v "$name") && "$program" --version 2>/dev/null | grep -q HYDRA || continue
  printf '#!/bin/sh
case " $* " in *"-wdir"[" ="]*) ;; *) [ . -ef "$PROFFER_SANDBOX" ] && set -- -wdir /proc/self/cwd "$@" && unset PWD ;; esac
[ "$HOME" != "$PROFFER_SANDBOX" ] || unset HOME
unset %s
export HYDRA_LAUNCHER_AUTOFORK=0
exec "%s" "$@"
' "$agent_variables $gpu_variables" "$program" >"$programs/$name" && chmod 700 "$programs/$name" || exit
done
export PATH="$programs:$PATH" HYDRA_LAUNCHER_AUTOFORK="${HYDRA_LAUNCHER_AUTOFORK-0}"
