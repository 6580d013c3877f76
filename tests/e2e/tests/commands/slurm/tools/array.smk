# Three jobs that start, wait for the file "go", and then write their results.

rule gather:
    input: expand("{name}.txt", name=["a", "b", "c"])
    output: "all.txt"
    localrule: True
    shell: "cat {input} > {output}"

rule part:
    output: "{name,[abc]}.txt"
    resources: mem_mb=1000, runtime=10
    shell:
        "echo {wildcards.name} >> started; until [ -e go ]; do sleep 0.1; done; "
        "echo {wildcards.name} ran in array $SLURM_ARRAY_JOB_ID > {output}"
