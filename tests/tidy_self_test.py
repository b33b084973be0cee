#!/usr/bin/env python3
"""tidy_self_test.py: plants faults of every kind in a small tree, and tidy.py must find each."""
import os
import sys
import tempfile

from tidy import CHECKS, run

# A small tree without findings, and per line one fault: which check must find it,
# in which file, and what is put at that file's end (or, without a file, a new one's whole text).
GOOD_TREE = {
    'README.md': '# good\n\nRead engine/raft/core.c and ./tests/a.c; `net/*.h` too.\n',
    # What a reader of the manual leaves in the source folder.
    **dict.fromkeys(['cluster.ini', 'hello', 'hello.c', 'hello.py', 'hello-log/log', 'c-log/log',
                     'python-log/log', 'n1/log'], 'text\n'),
    'engine/base/a.h': '/* a.h: base. */\n#ifndef ENGINE_BASE_A_H\n#define ENGINE_BASE_A_H\n'
                       '#define SQUARE(a) ((a) * (a))\n#endif\n',
    'engine/raft/core.c': '/* core.c: pure. */\n#include "engine/base/a.h"\n\n'
                          '#include <stdint.h>\n\nstruct core {\n    int a;\n};\n'
                          'static const char *const names[] = {"x", "free("};\n\n'
                          'static int add(int a)\n{\n    static const int one = 1;\n'
                          '    return a + one;\n}\n',
    'engine/tools/main.c': '/* main.c: lists bench\'s commands. */\n#include "bench/cmd.h"\n',
    'engine/replica/replication/stream.h': '/* stream.h: a peer. */\n'
                                           '#ifndef ENGINE_REPLICA_REPLICATION_STREAM_H\n'
                                           '#define ENGINE_REPLICA_REPLICATION_STREAM_H\n'
                                           '#include "engine/wire/wire.h"\n'
                                           '#include "engine/log/log.h"\n#endif\n',
    'engine/replica/drain.c': '/* drain.c: out. */\n'
                              '#include "engine/replica/replication/stream.h"\n',
    'engine/replica/loop.c': '/* loop.c: in. */\nvoid replica_poll(void)\n{\n'
                             '    replica_drain();\n}\n',
    'engine/replica/space/a.c': '/* a.c: a part. */\n#include "engine/replica/replica.h"\n'
                                '#include "engine/replica/members/members.h"\n',
    'engine/client/writer/a.c': '/* a.c: up. */\nvoid writer_a(void)\n{\n    writer_b();\n}\n',
    'engine/client/writer/b.c': '/* b.c: down. */\n',
    'engine/node/node.c': '/* node.c: a process. */\n#include "engine/replica/replica.h"\n',
    'engine/client/thole.h': '/* thole.h: the public header. */\n'
                             '#ifndef ENGINE_CLIENT_THOLE_H\n#define ENGINE_CLIENT_THOLE_H\n'
                             '#ifdef __cplusplus\nextern "C" {\n#endif\n#endif\n',
    'engine/client/protocol/client.c': '/* client.c: requests. */\n#include "net/nic.h"\n',
    'net/n.h': '/* n.h: frames. */\n#ifndef NET_N_H\n#define NET_N_H\n'
               '#define N_LIST(X) X(a)\n#define N_NAME(name) N_##name,\n#endif\n',
    'net/nic.h': '/* nic.h: a port. */\n#ifndef NET_NIC_H\n#define NET_NIC_H\n#endif\n',
    'storage/s.c': '/* s.c: see storage/s.c. */\n#include "engine/base/a.h"\n',
    'bench/cmd.h': '/* cmd.h: commands. */\n#ifndef BENCH_CMD_H\n#define BENCH_CMD_H\n#endif\n',
    'tests/a.c': '/* a.c: a test. */\n#include <cmocka.h>\n',
    'tests/cli/test_one.py': 'import harness\nfrom harness import Case\n',
    'tests/cli/test_two.py': '"""Like test_one."""\n',
}

FAULTS = [
    ('top-level', 'stray.txt', 'a file\n'),
    ('layers', 'engine/node/node.c', '#include "engine/tools/common/command.h"\n'),
    ('layers', 'engine/raft/core.c', '#include "net/n.h"\n'),
    ('layers', 'engine/client/thole.h', '#include "engine/base/a.h"\n'),
    ('layers', 'engine/client/protocol/client.c', '#include "engine/replica/replica.h"\n'),
    ('layers', 'engine/client/protocol/client.c', '#include "net/dpdk/nic_dpdk.h"\n'),
    ('layers', 'net/n.h', '#include "storage/s.h"\n'),
    ('layers', 'storage/s.c', '#include "engine/raft/raft.h"\n'),
    ('layers', 'engine/base/a.h', '#include "net/n.h"\n'),
    ('layers', 'engine/replica/replica.c', '/* replica.c: x. */\n#include "bench/cmd.h"\n'),
    ('layers', 'engine/base/a.h', '#include "engine/raft/raft.h"\n'),
    ('layers', 'engine/raft/core.c', '#include "engine/log/log.h"\n'),
    ('layers', 'engine/log/log.c',
     '/* log.c: x. */\n#include "engine/replica/replication/stream.h"\n'),
    ('layers', 'engine/replica/replication/stream.h', '#include "engine/replica/replica.h"\n'),
    ('layers', 'engine/replica/drain.c', '#include "engine/node/poll_loop.h"\n'),
    ('layers', 'bench/part/a.c', '/* a.c: x. */\n#include "engine/tools/records/job.h"\n'),
    ('layers', 'engine/replica/drain.c', '#include "bench/part/a.h"\n'),
    ('layers', 'engine/replica/space/a.c', '#include "engine/replica/store/store.h"\n'),
    ('layers', 'engine/replica/space/a.c', '#include "engine/replica/members/a_internal.h"\n'),
    ('layers', 'engine/replica/space/a.c', 'void f(void)\n{\n    replica_poll();\n}\n'),
    ('layers', 'engine/client/writer/b.c', 'void writer_b(void)\n{\n    writer_a();\n}\n'),
    ('layers', 'engine/replica/drain.c', 'void replica_drain(void)\n{\n    replica_poll();\n}\n'),
    ('layers', 'bench/load/a.c', '/* a.c: x. */\n#include "bench/run/run.h"\n'),
    ('layers', 'engine/new/a.c', '/* a.c: a folder without an entry. */\n'),
    ('include-gates', 'storage/s.c', '#include <rte_ethdev.h>\n'),
    ('include-gates', 'net/n.h', '#include <liburing.h>\n'),
    ('include-gates', 'engine/tools/main.c', '#include <cmocka.h>\n'),
    ('pure-includes', 'engine/raft/core.c', '#include <stdio.h>\n'),
    ('pure-calls', 'engine/raft/core.c', 'int f(void)\n{\n    return rand();\n}\n'),
    ('pure-state', 'engine/raft/core.c', 'static int counter;\n'),
    ('pure-state', 'engine/raft/core.c', 'struct core last = {1};\n'),
    ('pure-state', 'engine/raft/core.c', 'static const char *name = "a";\n'),
    ('pure-state', 'engine/raft/core.c', 'int f(void)\n{\n    static int n;\n    return n++;\n}\n'),
    ('allocation', 'storage/s.c', 'void *f(void)\n{\n    return malloc(3);\n}\n'),
    ('function-length', 'storage/s.c', 'void f(void)\n{\n' + '    g();\n' * 70 + '}\n'),
    ('file-length', 'storage/s.c', '\n' * 1001),
    ('file-length', 'tests/a.c', '\n' * 699),
    ('columns', 'storage/s.c', '/* ' + 'a' * 100 + ' */\n'),
    ('white-space', 'storage/s.c', 'int a; \n'),
    ('white-space', 'storage/s.c', '\tint a;\n'),
    ('nesting', 'storage/s.c',
     'void f(int a)\n{\n' + ''.join('    ' * i + 'if (g(a)) {\n' for i in range(1, 6)) +
     '}\n' * 6),
    ('macros', 'storage/s.c', '#define TWICE(a) ((a) * 2)\n'),
    ('c23', 'storage/s.c', 'int *a = NULL;\n'),
    ('c23', 'storage/s.c', '#define LIMIT 7u /* Of what. */\n'),
    ('c23', 'storage/s.c', '__attribute__((cold)) void f(void);\n'),
    ('conditionals', 'storage/s.c', '#ifdef __linux__\n#endif\n'),
    ('conditionals', 'engine/client/thole.h', '#ifdef NDEBUG\n#endif\n'),
    ('conditionals', 'bench/bad.h', '/* bad.h: x. */\n#ifndef BAD_H\n#define BAD_H\n#endif\n'),
    ('contract', 'storage/other.c', 'int a;\n'),
    ('typedefs', 'storage/s.c', 'typedef struct s s_t;\n'),
    *(('errors', 'storage/s.c', f'{kind} f(struct fault *fault)\n{{\n    return {result};\n}}\n')
      for kind, result in [('bool', 'false'), ('uint64_t', '0'), ('int', 'fault->code'),
                           ('int', '-1'), ('int', 'g() ? FAULT_USAGE : 0'),
                           ('char *', 'strstr(fault->text, "full")')]),
    ('words', 'storage/s.c', '/* ' + 'TO' + 'DO: later */\n'),
    ('retired-words', 'storage/s.c', '/* ' + 'Who' + 'ever asks gets it. */\n'),
    ('test-imports', 'tests/cli/test_two.py', 'import os, test_one\n'),
    ('test-imports', 'tests/cli/test_two.py', 'def f():\n    from test_one import Case\n'),
    ('test-imports', 'tests/vm/vm.py', 'from cli import (other,\n                 test_one)\n'),
    ('test-imports', 'tests/cli/test_two.py', 'sys.path.insert(0, "..")\n'),
    ('paths', 'README.md', 'Also read `engine/gone.c`.\n'),
    ('links', 'README.md', 'See [this](#gone).\n'),
    ('paths', 'storage/s.c', '/* As engine/gone.h says. */\n'),
]


def tree_write(root, files):
    for path, text in files.items():
        full = os.path.join(root, path)
        os.makedirs(os.path.dirname(full), exist_ok=True)
        with open(full, 'w', encoding='utf-8') as file:
            file.write(text)


def findings_with(files):
    with tempfile.TemporaryDirectory() as root:
        tree_write(root, files)
        return run(root).findings


def self_test():
    missed = [f'the good tree has {finding}' for finding in findings_with(GOOD_TREE)]
    for check, path, text in FAULTS:
        found = findings_with({**GOOD_TREE, path: GOOD_TREE.get(path, '') + text})
        if [f for f in found if f[2] == check and f[0] == path] == []:
            missed.append(f'{check} did not catch {text[:60]!r} in {path}')
    kinds = {function.__name__[6:].replace('_', '-') for function in CHECKS}
    for kind in sorted(kinds - {fault[0] for fault in FAULTS}):
        missed.append(f'{kind} has no planted fault')
    for line in missed:
        print(line)
    print(f'tidy self-test: {len(FAULTS)} faults, {len(missed)} missed')
    return 1 if missed else 0


if __name__ == '__main__':
    sys.exit(self_test())
