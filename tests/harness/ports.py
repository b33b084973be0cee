"""UDP ports of loopback for tests that run at the same time."""
import random
import socket

# Below the ports that the kernel hands out, so that no client has the port of a stopped node.
PORTS = range(10000, 32000)
GROUP_STEP = 100  # From a node's port in one group to that in the next.


def reserve(port):
    """Claim a port against all other tests until this process ends; False if one has it already.
    The claim is a name in the abstract namespace, so the port itself stays free for a node.
    Benchmarks claim their ports by the same names (engine/tools/common/free_ports.c)."""
    claim = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    try:
        claim.bind(f"\0thole-port-{port}")
    except OSError:
        claim.close()
        return False
    claim.detach()  # The descriptor stays open.
    return True


def is_unused(port):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_ports(count, groups=1):
    """Ports that no socket has now, and that no other call or test gets while this one runs. The
    same holds for the ports that `groups` groups derive from them."""
    ports = []
    while len(ports) < count:
        port = random.SystemRandom().choice(PORTS[:len(PORTS) - GROUP_STEP * (groups - 1)])
        derived = range(port, port + GROUP_STEP * groups, GROUP_STEP)
        if all(reserve(one) and is_unused(one) for one in derived):
            ports.append(port)
    return ports
