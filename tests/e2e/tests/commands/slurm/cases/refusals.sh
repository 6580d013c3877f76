# refused TEXT COMMAND...: prints the exit code, and TEXT if standard error contains it.
refused() { "${@:2}" 2>error </dev/null; echo "$? $(grep -o -m 1 -- "$1" error)"; }
printf '#!/bin/sh\ntrue\n' >good.sh; printf '#!/bin/sh\r\ntrue\r\n' >dos.sh; echo true >plain.sh
printf '#!/bin/sh\n#SBATCH --nonsense\n' >wrong.sh
refused "unrecognized option '--nonsense'" sbatch --nonsense good.sh
refused "unrecognized option '--nonsense'" sbatch wrong.sh
refused "error: Unable to open file nofile" sbatch nofile
refused "Batch script contains DOS line breaks" sbatch dos.sh
refused "This does not look like a batch script" sbatch plain.sh
refused "Batch script is empty" sbatch
refused "Invalid --time specification" sbatch -t soon good.sh
refused "Invalid --mem specification" sbatch --mem=much good.sh
refused "not permitted with --wrap" sbatch --wrap true good.sh
refused "No command given" srun -n 1
refused "Invalid node name specified" sbatch --exclude=nosuch good.sh
refused "Invalid node name specified" srun -w nosuch true
refused "Invalid node name nosuch" squeue -w nosuch
refused "Invalid generic resource (gres) specification" sbatch --gres=nosuch:500 good.sh
refused "using 3 processors on nodes" sbatch --test-only -N 2 -n 3 good.sh
refused "using 1 processors on nodes" srun --test-only true
for option in --mem=900G --nodes=50; do
  refused "allocation failure: Requested node configuration is not available" sbatch --test-only "$option" good.sh
done
refused "allocation failure" sbatch --test-only -C nosuch good.sh
squeue -h -t all
refused "are mutually exclusive" sbatch --mem=1G --mem-per-cpu=1G good.sh
