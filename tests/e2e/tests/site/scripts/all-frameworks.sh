# An array, the release of a service, a pool and a custom scheduler work at the same time, and nothing of theirs fails.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

cat >work.py <<'END'
import os, proffer

class Tasks(proffer.Scheduler):
    def __init__(self):
        self.queue, self.left = proffer.TaskQueue(self), 12
        for number in range(self.left):
            image = "busybox" if number % 2 else None
            self.queue.push(proffer.Task(f"{os.getpid()}-{number}", "sleep 1", container=image, cpus=0.5, mem=32))
    def on_offers(self, offers):
        self.queue.on_offers(offers)
    def on_rejected(self, task_id, rejection):
        assert not self.queue.on_rejected(task_id, rejection), rejection
    def on_update(self, status):
        if (status := self.queue.on_update(status)) and status.state.is_terminal:
            assert status.state is proffer.TaskState.FINISHED, status
            self.left -= 1
            if not self.left:
                self.teardown()
    def after_events(self):
        self.queue.after_events()

Tasks().start("tasks").result()
with proffer.Pool(4) as pool:
    print(sum(pool.map(abs, range(-100, 0))))
END
cat >app.yaml <<END
{id: /web, instances: 4, cpus: 0.01, mem: 32, env: {ROUND: "$$"}, cmd: exec sleep 3600, container: {type: DOCKER, docker: {image: busybox}}}
END

sbatch --wait --no-requeue --array 1-20 --mem 32 -o %a.out --wrap 'sleep 0.5; echo done' &
array=$!
proffer apply -f app.yaml &
release=$!
python work.py | is 5050
wait $array
wait $release
cat ./*.out | grep -c 'done' | is 20
