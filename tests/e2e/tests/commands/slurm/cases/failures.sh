# Not for a real Slurm, which only logs this on the node.
touch file
for option in --output --error --input --chdir; do
  id=$(sbatch --parsable --wait "$option=$PWD/file/x" --wrap true 2>/dev/null)
  scontrol show job "$id" | grep -c "SystemComment=.*$PWD/file/x: "
done
id=$(proffer job submit --wait -o "$PWD/file/x" true 2>/dev/null)
proffer job show "$id" | grep -q "cannot open the output file $PWD/file/x" && echo named
# Slurm passes such variables on.
for command in "sbatch -o /dev/null --wrap" srun "proffer job submit --export=ALL"; do
  LATIN=$'\xe9' $command true 2>&1 | grep -c 'not valid UTF-8: LATIN'
done
