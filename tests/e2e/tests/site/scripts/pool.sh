# The manual's pool, and one that brings a project and a package which the agents lack.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

example run/python.md is_prime >primes.py
python primes.py | is '1024 9592'

echo toolz >requirements.txt
echo 'a b a' >words.txt
cat >words.py <<'END'
import toolz
def count(word):
    return toolz.frequencies(open("words.txt").read().split())[word]
END
cat >project.py <<END
import proffer, words
$(example reference/run/pool-code.md 'project="."')
with pool:
    print(*pool.map(words.count, "ab"))
END
python project.py | is '2 1'
