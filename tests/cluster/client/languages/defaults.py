"""The program of test_language_defaults.py for Python. Its first argument is `sync` or `async`."""
import asyncio
import contextlib
import sys

import thole

KIND, VERB, CONFIG, *WORDS = sys.argv[1:]
PATIENCE_S = 1


def client_options():
    if VERB == "read":
        return {"timeout": PATIENCE_S if "hasty" in WORDS else 0}
    return {"session": WORDS[0], **({} if WORDS[2] == "default" else {"repeats": WORDS[2]})}


def open_read(log):
    options = {word: True for word in WORDS
               if word in ("stale", "accept_trimmed", "linearizable", "follow")}
    if "not_linearizable" in WORDS:
        options["linearizable"] = False
    return log.read(node=int(WORDS[0]), since="1h" if "since" in WORDS else None, **options)


def block_of(log):
    return contextlib.nullcontext(log) if WORDS[1:2] == ["dropped"] else log


def run_sync():
    with block_of(thole.Client(CONFIG, **client_options())) as log:
        if VERB == "read":
            for record in open_read(log):
                print(record.offset)
            return
        log.set_first(int(WORDS[3]))
        for word in WORDS[4:]:
            (log.submit if WORDS[1] == "pipelined" else log.append)(word.encode())
        if WORDS[1] == "pipelined":
            log.flush()
        elif WORDS[1] == "exiting":
            sys.exit()


async def run_async():
    async with block_of(thole.AsyncClient(CONFIG, **client_options())) as log:
        if VERB == "read":
            async for record in open_read(log):
                print(record.offset)
            return
        await log.set_first(int(WORDS[3]))
        for word in WORDS[4:]:
            await (log.submit if WORDS[1] == "pipelined" else log.append)(word.encode())
        if WORDS[1] == "pipelined":
            await log.flush()
        elif WORDS[1] == "exiting":
            sys.exit()


try:
    run_sync() if KIND == "sync" else asyncio.run(run_async())
except thole.Error as error:
    sys.exit(str(error))
