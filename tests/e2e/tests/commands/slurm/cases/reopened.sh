# Output is complete if a job opens its streams again. A real Slurm does this for steps, but empties the file of a script.
line='echo one; echo two >&2; echo three >/dev/stdout; echo four >/dev/stderr; echo five'
sbatch -Q -W --mem=99 -o script.txt --wrap "$line; srun -o step%t.txt sh -c '$line'; srun sh -c 'echo six >/dev/stdout'"
proffer job wait "$(proffer job submit --mem 99 -o "$PWD/own.txt" -- sh -c "$line")" 2>/dev/null
for file in script.txt step0.txt own.txt; do xargs <$file; done
