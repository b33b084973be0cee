"""The files of a build that the comparisons use, by their names for ninja."""
import os

LOAD, RELAY, FLOOR_PROBE, COMMIT_COST, XDP_SOCKETS = (
    os.path.join("bench", "speed", name)
    for name in ("library-load", "tun-relay", "floor-probe", "commit-cost", "xdp-sockets"))
MANY_CLIENTS = os.path.join("bench", "speed", "many-clients")
FLUSHING_FILE = os.path.join("bench", "speed", "flushing-file")
DRIVER = os.path.join("bench", "speed", "library-driver")
LIBRARY = os.path.join("engine", "client", "libthole.so.0")  # ninja builds it with LOAD.
DPDK_LIBRARY = os.path.join("engine", "client", "libthole-dpdk.so.0")
JAR = os.path.join("engine", "java", "thole.jar")  # ninja builds it with JNI_LIBRARY.
JNI_LIBRARY = os.path.join("engine", "java", "libthole-jni.so")
SIMULATOR = os.path.join("tests", "sim")
ITERATIONS = os.path.join("tests", "unit", "long_iterations")
STORM = os.path.join("tests", "cluster", "storm")
