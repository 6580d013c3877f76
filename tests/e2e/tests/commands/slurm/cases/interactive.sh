# srun and salloc outside of a job.
srun --mem=99 -N 2 -n 3 -l printenv SLURM_NTASKS | sort
echo text | srun --mem=99 sh -c 'cat; exit 5'; echo "exit $?"
salloc --mem=99 -N 2 sh -c 'srun printenv SLURM_NODEID | sort; exit 6' 2>said; echo "exit $?"
grep -o 'Granted job allocation\|Relinquishing job allocation' said

python3 - <<'END'
import os, pty, re, termios

pid, terminal = pty.fork()
if pid == 0:
    termios.tcsetwinsize(0, (30, 100))
    os.execvp("srun", ["srun", "--mem=99", "--pty", "env", "PS1=prompt>", "bash", "--norc"])

def answer(keys: bytes, pattern: str) -> str:
    os.write(terminal, keys)
    text = ""
    while not (found := re.search(pattern, text)):
        text += os.read(terminal, 1000).decode()
    return found[0]

answer(b"", "prompt>")
print(answer(b"stty size\n", r"\d+ \d{3}"))
answer(b"sh -c 'echo $((6 * 7)); exec cat'\n", "42")
answer(b"\x03", "prompt>")
os.write(terminal, b"exit\n")
print("exit", os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
END

# A waiting job ends with its srun.
srun --mem=99 --hold -J impatient true 2>queued &
until grep -qs "queued and waiting" queued; do sleep 0.1; done
kill $!; wait
squeue -h -n impatient -t all -o %T | sort -u

# Without a shell, the job stays until it is cancelled.
id=$(salloc --mem=99 -N 2 --no-shell 2>&1 | sed -n 's/.*Granted job allocation //p')
srun --jobid "$id" printenv SLURM_NODEID | sort
squeue -h -j "$id" -o %T; scancel "$id"
