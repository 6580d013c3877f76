# The samples that need their program or their Python on the agents, and the other samples in Python.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"
samples=/usr/src/frameworks/python/samples

~/bin/custom-executor 10.0.0.5:5050 | is '17984 primes below 200000'

export WORK_QUEUE_SECRET=shared
python $samples/work_queue.py --name python-queue serve &>queue.log &
submit() { python $samples/work_queue.py --name python-queue submit "$@"; }
eventually 'submit good true | is "done"'
eventually 'submit bad false | is failed'
kill $!
proffer teardown --yes python-queue

python $samples/monte_carlo.py --tolerance 0.002 | grep 'pi = 3\.1'

# This environment is in the shared home.
cp -r /opt/python .
echo 'offer task Offer' >words
python/bin/python $samples/word_count.py words | is '2 offer 1 task'
python/bin/python $samples/grid_search.py --workers 2 | grep 'accuracy on unseen images: 0\.9'
