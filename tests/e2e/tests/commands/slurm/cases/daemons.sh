# A process that leaves its session, its parent and its environment still ends with its step, and only with that step.
cat >daemon.sh <<'END'
(setsid env -i sh -c "echo \$\$ >$1; exec sleep 1000" >/dev/null 2>&1 &)
until [ -s $1 ]; do sleep 0.05; done
END
sbatch -Q -W -n 2 -N 1 -o job.txt <<'END'
#!/bin/bash
ends() { timeout 30 sh -c "while kill -0 $(cat $1) 2>/dev/null; do sleep 0.05; done" && echo "$1 has ended"; }
sh daemon.sh script
srun -n 1 --overlap sh -c 'sh daemon.sh killed; exec sleep 1000' &
until [ -s killed ]; do sleep 0.05; done
srun -n 1 --overlap sh daemon.sh finished
ends finished
kill -0 $(cat script killed) && echo "the others run"
{ kill -9 $!; wait; } 2>/dev/null
ends killed
END
cat job.txt
