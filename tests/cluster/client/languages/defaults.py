"""The program of test_language_defaults.py for Python. Its first argument is `sync` or `async`."""
import asyncio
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


def run_sync():
    with thole.Client(CONFIG, **client_options()) as log:
        if VERB == "read":
            for record in open_read(log):
                print(record.offset)
            return
        log.set_first(int(WORDS[3]))
        for word in WORDS[4:]:
            (log.append if WORDS[1] == "single" else log.submit)(word.encode())
        if WORDS[1] != "single":
            log.flush(check=True)


async def run_async():
    async with thole.AsyncClient(CONFIG, **client_options()) as log:
        if VERB == "read":
            async for record in open_read(log):
                print(record.offset)
            return
        await log.set_first(int(WORDS[3]))
        for word in WORDS[4:]:
            await (log.append if WORDS[1] == "single" else log.submit)(word.encode())
        if WORDS[1] != "single":
            await log.flush(check=True)


try:
    run_sync() if KIND == "sync" else asyncio.run(run_async())
except thole.Error as error:
    sys.exit(str(error))
