"""The Python binding of the client library, on the libthole of the build in the working folder."""
import os
import sys

import cluster

BUILD = os.getcwd()
CLIENT = os.path.join(cluster.REPOSITORY, "engine", "client")
os.environ["THOLE_LIBRARY"] = os.path.join(os.environ.get("THOLE_PLAIN_BUILD", BUILD),
                                           "engine", "client", "libthole.so.0")
sys.path.insert(0, CLIENT)
import thole  # noqa: E402

__all__ = ["BUILD", "CLIENT", "thole"]
