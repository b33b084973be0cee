"""The Python binding of the client library, on the libthole of the build in the working folder."""
import os
import sys
from unittest import mock

from harness import BUILD, REPOSITORY, import_file

INCLUDE = os.path.join(REPOSITORY, "engine", "client")
PYTHON_PATH = os.path.join(REPOSITORY, "engine", "python")
os.environ["THOLE_LIBRARY"] = os.path.join(os.environ.get("THOLE_PLAIN_BUILD", BUILD),
                                           "engine", "client", "libthole.so.0")
# The binding loads the library, which need not be built when a program only lists its cases.
thole = mock.MagicMock() if "--list" in sys.argv else import_file("engine", "python", "thole")
