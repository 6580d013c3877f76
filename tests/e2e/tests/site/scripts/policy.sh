# The manual's jobs that need stored values, a mail server or a policy.
# shellcheck shell=bash disable=SC2016
source "$(dirname "$0")/prelude.sh"

printf sesame | proffer secret set /shop/db-password
echo verbose >settings
proffer config set /shop/job.conf settings
printf '#!/bin/sh\necho $PASSWORD $(cat job.conf)\n' | install /dev/stdin report.sh
job=$(example reference/jobs/jobs.md --secret-env | bash)
proffer job wait "$job"
proffer job logs "$job" | is 'sesame verbose'

printf '#!/bin/sh\n#SBATCH --job-name letter\n' >job.sh
example reference/jobs/mail.md --mail-type | bash

example reference/jobs/policy.md qos.urgent | sed 's/n\[01-..\]/node[1-2]/' >policy.toml
as_operator proffer job policy apply policy.toml
# The first run stays in step 3 until it is preempted.
install /dev/stdin compute <<'END'
#!/bin/sh
echo "$1" >>steps
[ "$1${SLURM_RESTART_COUNT-}" != 3 ] || exec sleep 1000
END
example reference/jobs/policy.md checkpoint >spare.sh
job=$(sbatch --parsable spare.sh)
eventually 'grep -x 3 steps'
sbatch --wait --qos urgent --nodes 2 --cpus-per-task 2 --mem 64 --wrap true
proffer job wait "$job"
is "$(echo {0..3} {3..999})" <steps
