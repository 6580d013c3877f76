# Not for a real Slurm. A job starts in a fork of the launcher, and its supervisor takes over later.
cat >facts.sh <<'END'
#!/bin/bash
env | grep -v '^\(.*_ID\|SLURM_JOBID\|.*_TIME\|PROFFER_STEP_.*\|PROFFER_CORES\|PROFFER_TASK_TOKEN\|PORT.*\|.*SANDBOX\|_\)=' |
  sed 's|/[^:=]*proffer-job-tools|TOOLS|; s|/[^:=]*/sandboxes/[^:]*|SANDBOX|; s|'"$NODE"'[1-3]|HOST|g' | sort
grep '^Sig[BI]\|^Umask' /proc/self/status; cat /proc/self/limits; ls /proc/self/fd
END
chmod +x facts.sh
# With an input file, or with `..` in the directory, the shell line runs as it does on earlier agents.
run() { sbatch -Q -W --mem=99 -w ${NODE}1 "$@"; }
run -o forked.txt facts.sh; run -o full.txt -i facts.sh facts.sh; diff forked.txt full.txt && echo "same script"
where='case $(command -v srun) in "$PROFFER_SANDBOX"/*) echo own links;; *) echo shared links;; esac'
run -o where.txt --wrap "$where"; run -o where.txt --open-mode=append -i facts.sh --wrap "$where"; cat where.txt
(unset HOME SHELL USER; run -o where.txt --wrap "$where"'; [ "$HOME" = "$(getent passwd $USER | cut -d : -f 6)" ] && echo home')
cat where.txt
submit() { proffer job submit --wait --mem 99 "$@" >/dev/null 2>&1; }
submit -D "$PWD" -o "$PWD/forked.txt" -- ./facts.sh; submit -D "$PWD/../${PWD##*/}" -o "$PWD/full.txt" -- ./facts.sh
diff <(grep -v 'GPU\|_DEVICE' forked.txt) <(grep -v 'GPU\|_DEVICE' full.txt) && [ -s full.txt ] && echo "same command"

# Output and the exit code survive the handover.
taken='until grep -qa "job-supervisor\|job-output" /proc/$PPID/cmdline; do sleep 0.05; done'
line="seq 50000; echo early >&2; $taken; seq 50001 99999; echo late >&2; exit 3"
id=$(sbatch --parsable -W --mem=99 -o long.txt -e errors.txt --wrap "$line"); echo "exit $?"
seq 99999 | cmp - long.txt && xargs <errors.txt
submit -o "$PWD/long.txt" -e "$PWD/errors.txt" -- sh -c "$line"; echo "exit $?"
seq 99999 | cmp - long.txt && xargs <errors.txt

# Signals that arrive before it.
id=$(sbatch --parsable -W --mem=99 -o term.txt --wrap 'kill $PPID; until grep -q CANCELLED term.txt; do sleep 0.05; done')
grep -c "JOB $id ON .* CANCELLED" term.txt
id=$(sbatch --parsable -W --mem=99 -o /dev/null --wrap 'kill -USR1 $$'); sacct -X -n -P -j "$id" -o ExitCode
submit -o "$PWD/group.txt" -- sh -c "trap 'echo trapped' USR1; kill -USR1 0; $taken; echo survived"; echo "exit $?"
xargs <group.txt
run -o warned.txt --wrap "for name in USR1 USR2 HUP INT; do kill -\$name \$PPID; done; $taken; echo supervised"; cat warned.txt

# Failures of the command itself.
submit -o "$PWD/missing.txt" -- no-such-program; grep -c 'no-such-program.*not found' missing.txt
printf '#!/no/such/shell\n' >wrong.sh; run -o wrong.txt wrong.sh 2>/dev/null; grep -c 'cannot start the script' wrong.txt
