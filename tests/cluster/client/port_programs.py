"""Programs on the library for test_client_ports.py. Each needs a process of its own, because DPDK
starts only once in a process.

    port_programs.py NAME CLUSTER.INI NET
"""
import asyncio
import concurrent.futures
import ctypes
import errno
import os
import pathlib
import random
import re
import resource
import select
import selectors
import signal
import sys
import threading

import thole

NAME, CONFIG, NET = sys.argv[1:]


def client(**more):
    return thole.Client(CONFIG, **{"net": NET, **more})


def error_of(call):
    try:
        call()
    except thole.Error as error:
        return error
    raise AssertionError("the call has succeeded")


def descriptor_count():
    """Without that of an XDP program, which libxdp 1.3 never closes."""
    return sum("bpf-prog" not in os.path.realpath(fd)
               for fd in pathlib.Path("/proc/self/fd").iterdir())


def early():
    """The disks may win any single race."""
    with client(ack="early") as log:
        while (append := log.submit(b"early")).result() < 10000 and append.outcome != "replicated":
            pass
        assert append.outcome == "replicated"
        assert [record.data for record in log.read(append.offset)] == [b"early"]


def features():
    """For two groups: threads with a client each, a lock, a position, and a later open."""
    def write(number):
        records = [b"%d:%d" % (number, k) * (1 + k * k % 3000) for k in range(150)]
        with client(group=number % 2) as log:
            offsets = [one.result() for one in [log.submit(record) for record in records]]
            found = {record.offset: record.data for record in log.read(linearizable=True)}
        assert [found[offset] for offset in offsets] == records

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(write, range(4)))
    descriptors = descriptor_count()
    with client() as holder, client() as contender, concurrent.futures.ThreadPoolExecutor() as pool:
        with holder.lock("one", lease=3):
            assert holder.append(b"locked") == 300
            refusal = pool.submit(error_of, lambda: contender.lock("one", wait=0))
            while not refusal.done():
                holder.poll(0.01)
            assert refusal.result().errno == errno.EAGAIN, refusal.result()
        holder.set_position("reader", 7)
        assert contender.position("reader") == 7
        other = re.sub(",address=.*", "", NET) + ",address=198.18.9.9"
        assert error_of(lambda: client(net=other)).errno == errno.EBUSY
    assert descriptor_count() <= descriptors
    asyncio.run(tasks())


def large():
    data = random.Random(1).randbytes(2**20)
    batches = [[data], [data[at:at + 100] for at in range(10000)]]
    with client() as log:
        assert [log.append_batch(batch) for batch in batches] == [0, 1]
        assert [[one.data for one in batch] for batch in log.read().batches()] == batches


async def tasks():
    async with thole.AsyncClient(CONFIG, net=NET, group=1) as log:
        async def follow():
            return [record.data async for record in log.read(300, count=50, follow=True)]
        records = [b"%d" % k for k in range(50)]
        found, *offsets = await asyncio.gather(follow(), *map(log.append, records))
        assert (found, offsets) == (records, list(range(300, 350)))
        assert (await log.status()).available


def event_loop():
    """The descriptor alone announces a reply, and a quiet client asks for no polling."""
    with client() as log:
        log.append(b"first")
        for _ in range(20):
            append = log.submit(b"next")
            log.poll(0)
            while not append.done():
                assert select.select([log], [], [], 30)[0]
                log.poll(0)
        while log.wait_s() == 0 or select.select([log], [], [], 0)[0]:
            log.poll(0)


def undisturbed():
    """Another thread prints all the while."""
    def state():
        status = pathlib.Path("/proc/thread-self/status").read_text("ascii")
        return (re.findall(r"(?m)^(?:Name|Umask|Sig[BIC]..|Cpus_allowed):.*", status),
                resource.getrlimit(resource.RLIMIT_NOFILE))

    def count():
        number = 0
        while not opened.wait(0.001):
            os.write(1, b"%d\n" % number)
            number += 1

    resource.setrlimit(resource.RLIMIT_NOFILE, (512, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    opened = threading.Event()
    counter = threading.Thread(target=count, daemon=True)
    counter.start()
    before = state()
    log = client()
    log.append(b"before")
    opened.set()
    counter.join()
    while os.path.exists(f"/proc/self/task/{counter.native_id}"):
        os.sched_yield()
    assert state() == before
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    os.kill(os.getpid(), signal.SIGTERM)  # It would end the process if another thread took it.
    assert signal.sigwait([signal.SIGTERM]) == signal.SIGTERM
    if os.fork() == 0:
        log.close()
        os._exit(0 if error_of(client).errno == errno.ENOTSUP else 1)
    assert os.wait()[1] == 0
    assert log.append(b"after") == 1
    child_end, parent_end = os.pipe()
    if os.fork() == 0:  # This child has the port's descriptors until its parent ends.
        os.close(parent_end)
        os._exit(len(os.read(child_end, 1)))
    log.close()
    log = client()
    ctypes.CDLL(None).exit(40 + log.append(b"the port is still open at the exit"))


def own_eal():
    """The application has a device with a usual name, alarms, and thousands of descriptors."""
    words = b"app --no-huge --no-pci --no-shconf --no-telemetry -m 64 --lcores 0@%d --vdev %s"
    device = b"net_memif0,id=9,socket=%d" % os.getpid()
    words = (words % (min(os.sched_getaffinity(0)), device)).split()
    dpdk = ctypes.CDLL("librte_ethdev.so", ctypes.RTLD_GLOBAL)
    assert dpdk.rte_eal_init(len(words), (ctypes.c_char_p * (len(words) + 1))(*words)) >= 0
    for _ in range(3000):  # EAL has raised the limit.
        os.dup(0)
    entered, released = threading.Semaphore(0), threading.Semaphore(0)

    @ctypes.CFUNCTYPE(None, ctypes.c_void_p)
    def alarm(_):
        entered.release()
        released.acquire()

    for offset in range(2):
        with client() as log:
            assert dpdk.rte_eth_dev_count_avail() & 0xffff == 1
            assert dpdk.rte_eal_alarm_set(ctypes.c_uint64(1), alarm, None) == 0
            entered.acquire()
            assert log.append(b"while the application has the interrupt thread") == offset
            released.release()


def lines():
    with client() as log:
        for line in sys.stdin:
            print(log.append(line.encode()), flush=True)


def tails():
    """A thousand tails in an edge-triggered loop get a record, after they were idle."""
    class Edges(selectors.EpollSelector):
        _EVENT_READ = select.EPOLLIN | select.EPOLLET

    async def follow():
        async with thole.AsyncClient(CONFIG, net=NET, timeout=120) as log:
            first = await log.append(b"first")
            readers = [log.read(first, follow=True) for _ in range(1000)]
            await asyncio.gather(*map(anext, readers))
            news = asyncio.gather(*map(anext, readers))
            await asyncio.sleep(0.5)
            await log.append(b"news")
            assert {record.data for record in await news} == {b"news"}
    asyncio.SelectorEventLoop(Edges()).run_until_complete(follow())


def touches():
    """The first client has opened the port, so only the second one's own memory counts."""
    def resident_kib():
        with open("/proc/self/smaps_rollup", encoding="ascii") as summary:
            return int(summary.read().split("Anonymous:")[1].split()[0])
    with client():
        before = resident_kib()
        with client():
            assert resident_kib() - before > 15 * 1024


def reopen():
    for offset in range(20):
        with client() as log:
            assert log.append(b"once more") == offset


globals()[NAME]()
