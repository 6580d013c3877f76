# The manual's schedulers, its executor and its other Python programs.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

run() { example "$@" >example.py && python example.py; }

run ../README.md proffer.Scheduler | grep FINISHED
run frameworks/python.md proffer.Scheduler | grep FINISHED
run reference/frameworks/python.md AsyncScheduler | grep FINISHED
run reference/frameworks/task-queue.md Squares | grep -c FINISHED | is 20
run reference/run/python.md jobs.submit | grep . | is 'COMPLETED element 2'

example reference/frameworks/executors.md AsyncExecutor >timer.py
example reference/frameworks/executors.md ExecutorInfo | sed 's/^/                /' >launch
example frameworks/python.md proffer.Scheduler | sed -e '/self.launch/{r launch' -e 'd}' >scheduler.py
python scheduler.py | grep 'wait-1.*FINISHED'

cat >search.py <<END
import joblib, proffer
from sklearn import datasets, model_selection, svm
features, labels = datasets.load_iris(return_X_y=True)
search = model_selection.GridSearchCV(svm.SVC(), {"C": [0.01, 0.1, 10]})
pool = proffer.Pool(1, requirements=["scikit-learn"])
$(example reference/run/pool.md pool.joblib)
pool.shutdown()
print(search.best_params_["C"])
END
python search.py | is 10
