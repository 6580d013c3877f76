"""Has clients from PyPI, unmodified, make every call that they can make to a running server.

The environment names the server and the way in: MARATHON=https://HOST:PORT, PROFFER_TOKEN and REQUESTS_CA_BUNDLE.
"""

import pathlib
import sys
import unittest

from world import never_made

here = pathlib.Path(__file__).parent
program = unittest.main(module=None, argv=["", "discover", "--start-directory", str(here), "--verbose"], exit=False)
if missing := never_made():
    sys.exit(f"calls that no test makes: {', '.join(missing)}")
sys.exit(not program.result.wasSuccessful())
