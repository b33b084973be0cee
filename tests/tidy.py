#!/usr/bin/env python3
"""tidy.py: the rules of the house that a script can check, so that readers have time for ideas.

Usage: tests/tidy.py [--root DIR]     check the tree; exit 1 on findings

Prints `path:line: check: what is wrong`, then `tidy: N checks, N findings`. What clang-format,
clang-tidy and the compilers check already is not repeated here.
"""
import argparse
import fnmatch
import glob
import os
import re
import sys

COLUMNS_MAX = 100
FUNCTION_LINES_MAX = 70
FILE_LINES_MAX = 1000
TEST_FILE_LINES_MAX = 700
FILE_LINES_LONG = 600  # Said, not a finding.
NESTING_MAX = 4

CODE = ('.c', '.h', '.py', '.sh')
OWN_FILES = ['tests/tidy.py', 'tests/tidy_self_test.py']  # They quote what is forbidden.
PRODUCT = ['engine', 'net', 'storage', 'bench']
FOLDERS = PRODUCT + ['tests', 'docs']
TOP_LEVEL = FOLDERS + ['meson.build', 'meson_options.txt', 'README.md', 'LICENSE', 'pyproject.toml',
                       'CONTRIBUTING.md']
EXAMPLES_MADE = ['cluster.ini', 'hello*', '*-log', 'n[1-9]']  # By the manual's first examples.
TOP_LEVEL_MADE = ['build*', 'thole-*', '.*', *EXAMPLES_MADE]  # Also by builds and runs; dotfiles.

# Who may include which device library, and who must include it nowhere else.
INCLUDE_GATES = [
    (r'rte_\w+\.h$', ['net/dpdk/*', 'tests/device/test_nic_*.c']),
    (r'liburing', ['storage/disks/disk_uring.c', 'bench/floor/floor_disk.c']),
    (r'cmocka', ['tests/*']),
    (r'microhttpd', ['engine/tools/metrics/http.c']),
    (r'isa-l', ['engine/base/crc.c']),
    (r'^(bpf|xdp)/', ['net/kernel/xdp*.c', 'bench/speed/xdp_sockets.c',
                      'tests/device/test_xdp_program.c']),
    (r'^libmnl/', ['net/kernel/netlink.c', 'tests/unit/net/test_net_netlink.c']),
]

# What the files of each layer may include of the project, apart from their own layer and
# engine/base/. A layer is a folder with the folders below it that have no entry of their own. It
# uses only layers that stand above it here, so there are no cycles, and the engine uses no tool.
REPLICA_PARTS_USE = ['engine/raft', 'engine/log', 'engine/wire', 'engine/replica/context']
REPLICA_USES = [*REPLICA_PARTS_USE, 'engine/identity', 'engine/replica/replication',
                'engine/replica/requests', 'engine/replica/repair', 'engine/config/config.h',
                'engine/config/settings.h', 'engine/seal/seal.h', 'engine/keys', 'net', 'storage']
# The folders of a replica. Each uses those before it, and the loop in engine/replica uses all.
REPLICA_FOLDERS = ['engine/replica/shared', 'engine/replica/members', 'engine/replica/space',
                   'engine/replica/status', 'engine/replica/proposals', 'engine/replica/store',
                   'engine/replica']
REPLICA_HEADER = 'engine/replica/replica.h'  # All of these define some of its functions.
TOOLS_USE = ['engine/os', 'net', 'storage', 'engine/raft', 'engine/config', 'engine/log',
             'engine/wire', 'engine/identity', 'engine/keys', 'engine/client', 'engine/node']
COMMANDS_USE = [*TOOLS_USE, 'engine/tools/common', 'engine/tools/health', 'engine/tools/cluster']
# The folders of the benchmark. Each uses only those before it.
BENCH_FOLDERS = ['bench', *(f'bench/{name}' for name in (
    'speed', 'result', 'ports', 'load', 'verify', 'readers', 'floor', 'processes', 'targets',
    'peer_clients', 'workloads', 'options', 'run', 'systems', 'compare', 'page', 'sweep',
    'failover', 'commands'))]
FOLDER_USES = {
    'engine/base': [],
    'engine/os': [],
    'net': ['engine/os'],
    'storage': ['engine/os'],
    'engine/raft': [],
    'engine/config': ['net', 'storage'],
    'engine/log': ['engine/raft', 'storage'],
    'engine/wire': ['engine/raft', 'engine/log', 'net'],
    'engine/seal': ['engine/wire', 'net/nic.h'],
    'engine/keys': ['engine/config', 'engine/wire', 'engine/seal'],
    'engine/identity': ['engine/config', 'engine/raft/quorum.h', 'engine/wire'],
    'engine/client': ['engine/config', 'engine/raft/quorum.h', 'engine/wire', 'engine/identity',
                      'engine/seal', 'engine/keys', 'net/nic.h', 'net/udp/nic_socket.h',
                      'net/client_port.h', 'net/address.h'],
    'engine/examples': [],
    'engine/java': ['engine/client/thole.h'],
    'engine/replica/context': ['engine/raft', 'engine/log', 'engine/wire'],
    'engine/replica/replication': REPLICA_PARTS_USE,
    'engine/replica/requests': REPLICA_PARTS_USE,
    'engine/replica/repair': [*REPLICA_PARTS_USE, 'storage'],
    **{folder: REPLICA_USES + REPLICA_FOLDERS[:at] for at, folder in enumerate(REPLICA_FOLDERS)},
    'engine/node': ['engine/os', 'engine/config', 'engine/wire', 'engine/keys', 'engine/replica',
                    'engine/replica/members/peer_address.h', 'engine/identity/node_mark.h', 'net',
                    'storage'],
    'engine/tools/common': TOOLS_USE,
    'engine/tools/health': ['engine/raft/quorum.h', 'engine/config', 'engine/client',
                            'engine/identity/node_mark.h'],
    'engine/tools/cluster': [*TOOLS_USE, 'engine/tools/common', 'engine/tools/health'],
    'engine/tools/init': COMMANDS_USE,
    'engine/tools/start': COMMANDS_USE,
    'engine/tools/records': COMMANDS_USE,
    'engine/tools/admin': [*COMMANDS_USE, 'engine/tools/records'],
    'engine/tools/inspect': COMMANDS_USE,
    'engine/tools/backup': [*COMMANDS_USE, 'engine/tools/records', 'engine/tools/inspect'],
    'engine/tools/archive': [*COMMANDS_USE, 'engine/tools/records', 'engine/tools/backup'],
    'engine/tools/doctor': [*COMMANDS_USE, 'engine/tools/inspect'],
    'engine/tools/lab': COMMANDS_USE,
    'engine/tools/metrics': COMMANDS_USE,
    **{folder: [*COMMANDS_USE, 'engine/replica', *BENCH_FOLDERS[:at]]
       for at, folder in enumerate(BENCH_FOLDERS)},
    'engine/tools': ['engine/os', 'engine/tools/common', 'bench'],
    'tests': ['engine', 'net', 'storage', 'bench', 'tests'],
}
INSTALLED_HEADER = 'engine/client/thole.h'  # Of the project it includes only its other part.
INSTALLED_PART = 'thole_callers.h'

PURE_FOLDER = 'engine/raft/'
PURE_INCLUDES = ['stddef.h', 'stdint.h', 'string.h']
PURE_CALLS = (r'malloc|calloc|realloc|free|clock_gettime|gettimeofday|time|printf|fprintf|snprintf|'
              r'puts|rand|random|srand|getenv|open|read|write|close|sleep|nanosleep|exit|abort')

ALLOCATION = r'malloc|calloc|realloc|reallocarray|free|strdup|strndup|aligned_alloc|' \
             r'posix_memalign|asprintf|vasprintf|alloca'
ALLOCATION_FOLDERS = ('engine/', 'net/', 'storage/')
# Start-up code, which runs before the memory is sealed.
ALLOCATION_ALLOWED = ['engine/base/mem.c', 'engine/tools/*', 'engine/config/*',
                      'net/dpdk/*', 'storage/kernel/disk_file.c', 'storage/layout/format.c']

# What a header does for C++ alone.
CONDITIONALS_ALLOWED = {'engine/client/thole.h': '__cplusplus'}

# A list that is expanded (its one parameter is X) and a macro that pastes or quotes a name cannot
# be functions; so these need no place here. SIM_TRACE evaluates its arguments only when tracing.
# FORMAT_PATH calls va_start() for its caller.
MACROS_ALLOWED = ['SIM_TRACE', 'FORMAT_PATH']
MACROS_OF_TABLES = 'engine/tools/common/option.h'  # A function cannot initialize a static table.

# Users compile these, also with older compilers.
C11_SOURCES = ['engine/client/thole.h', 'engine/client/thole_callers.h', 'engine/examples/*']
BEFORE_C23 = [
    (r'\bNULL\b', 'nullptr, not NULL'),
    (r'__attribute__\(\((?!warn_unused_result)', '[[gnu::name]] or alignas(), not __attribute__'),
    (r'^#define [A-Z]\w* +\(?-?\d[\w.]*\)? *$', 'constexpr, not a macro, for a number'),
]

# A function that may set a fault returns 0, a count or -errno; or an object or NULL; or nothing.
FAULT_FUNCTION = re.compile(r'^(\w[\w *]*?[ *\n])(\w+)\([^;{}]*(?<!const )struct fault \*[^;{}]*'
                            r'\)\n\{\n((?:.*\n)*?)\}', re.M)
FAULT_RESULT = re.compile(r'(\bint|\bint64_t|ssize_t|void|\*)\s*$')
NO_ERRNO = re.compile(r'\breturn\b(?![^;]*fault_set)[^;]*?(?<!= )'
                      r'(\b(fault|failure)(\.|->)code|\bFAULT_[A-Z]+|(?<= )-1)\s*[;:]')
TEXT_SEARCH = re.compile(r'\b(strstr|strcasestr|strn?cmp|sscanf)\(\s*(thole_error_text|'
                         r'[\w.>-]*(fault|failure|refusal|reason|cause)(\.|->)text)')
# Their result says something else than whether they have failed: a fact, or the work done.
OTHER_RESULTS = ['append_lines', 'explain_log', 'get_metrics', 'job_lines_poll', 'lease_end_ns',
                 'measure', 'node_port_has_failed', 'pass_lines', 'print_offsets', 'read_lines',
                 'thole_was_denied', 'try_copy', 'disk_uring_is_denied']

MANUAL_INDEX = 'docs/README.md'

# Words that this project once used in a sense of its own. docs/concepts/glossary.md has the terms.
RETIRED = re.compile(
    r'\b([Mm]ender|[Aa]sker|[Ww]hoever|[Nn]obody|[Ss]omebody|[Ee]verybody|[Oo]ffice|[Ss]tranger|'
    r'[Mm]ending|[Ww]eather|[Pp]latter|[Aa]ccused|[Oo]wed|[Ii]ntake)\b')
RETIRED_ALLOWED = ['tests/trace/commands.c']  # The language of the trace scripts keeps its words.
FORBIDDEN = re.compile(r'\b(TODO|FIXME|XXX|HACK)\b')
PATH_WORD = re.compile(r'(?<![\w./~*$}-])(?:\./)?((?:%s)/[\w./*-]*\w)' % '|'.join(FOLDERS))
PATH_ENDINGS = ['', '.c', '.h', '.py', '.sh', '.md']
INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
PYTHON_IMPORT = re.compile(r'^[ \t]*(?:import|from [\w.]+ import) (?:\([^)]*\)|.*)', re.M)
SEARCH_PATH_ALLOWED = ['tests/runner/job.py']  # It does what Python does at a start.
DEFINITION = re.compile(r'\b(\w+)\([^;{}]*\)\n\{')
CODE_TOKEN = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', re.S)
BLOCK_WORDS = {'if', 'for', 'while', 'switch', 'else', 'do'}


class Source:
    """One C file: its lines, its code with comments and strings blanked, its comments alone."""

    def __init__(self, path, text):
        self.path = path
        self.text = text
        self.lines = text.split('\n')
        self.code = CODE_TOKEN.sub(blank, text)
        self.comments = comments_of(text)
        self.code_lines = self.code.split('\n')
        # Without preprocessor lines, for whatever looks at functions and braces.
        self.bare = '\n'.join(without_directives(self.code_lines))


def blank(match):
    return re.sub(r'[^\n]', ' ', match.group(0))


def comments_of(text):
    """The text with everything but comments blanked, so that line numbers stay."""
    kept = [c if c == '\n' else ' ' for c in text]
    for match in CODE_TOKEN.finditer(text):
        if match.group(0).startswith('/'):
            kept[match.start():match.end()] = match.group(0)
    return ''.join(kept)


def without_directives(lines):
    result = []
    inside = False
    for line in lines:
        directive = inside or line.lstrip().startswith('#')
        inside = directive and line.rstrip().endswith('\\')
        result.append('' if directive else line)
    return result


def line_of(text, at):
    return text.count('\n', 0, at) + 1


def matches(path, patterns):
    return any(fnmatch.fnmatch(path, pattern) for pattern in patterns)


class Tree:
    def __init__(self, root):
        self.root = root
        self.findings = []
        self.sources = []
        self.texts = []  # (path, text) of every text file, C included.
        for folder, names, files in os.walk(root):
            here = os.path.relpath(folder, root)
            if here == '.':
                names[:] = [n for n in names if not matches(n, TOP_LEVEL_MADE) or n == '.ci']
                files = [n for n in files if not matches(n, EXAMPLES_MADE)]
            names[:] = sorted(n for n in names if n != '__pycache__')
            for name in sorted(files):
                self.add(os.path.normpath(os.path.join(here, name)))

    def add(self, path):
        if not (path.endswith(('.c', '.h', '.py', '.sh', '.md', '.build', '.lua', '.patch'))
                or path.startswith('.ci/')):
            return
        with open(os.path.join(self.root, path), encoding='utf-8', errors='replace') as file:
            text = file.read()
        self.texts.append((path, text))
        if path.endswith(('.c', '.h')):
            self.sources.append(Source(path, text))

    def find(self, check, path, line, what):
        self.findings.append((path, line, check, what))

    def exists(self, path):
        return any(glob.glob(os.path.join(self.root, path + e)) for e in PATH_ENDINGS)


def check_top_level(tree):
    for name in sorted(os.listdir(tree.root)):
        if name not in TOP_LEVEL and not matches(name, TOP_LEVEL_MADE):
            tree.find('top-level', name, 1, 'the top level is closed: ' + ' '.join(TOP_LEVEL))


def includes_of(source):
    for number, line in enumerate(source.lines, 1):
        match = INCLUDE.match(line)
        if match:
            yield number, match.group(1) == '"', match.group(2)


def folder_of(path):
    """The entry of FOLDER_USES that a path belongs to; None for a folder without one."""
    return max((folder for folder in FOLDER_USES if path.startswith(folder + '/')),
               key=len, default=None)


def may_include(path, name):
    folder = folder_of(path)
    used = FOLDER_USES[folder]
    if folder_of(name) in REPLICA_FOLDERS and name.endswith('internal.h'):
        return folder_of(name) == folder  # It has the state of that folder.
    if folder in REPLICA_FOLDERS and name == REPLICA_HEADER:
        return True
    if folder == 'tests':
        return name.startswith(tuple(f'{one}/' for one in used))
    return folder_of(name) in [folder, 'engine/base', *used] or name in used


def check_calls(tree, prefix, folders):
    """One header declares the functions of many files here, so includes alone do not show who calls
    whom. A file calls only folders that it may use, and no file that calls it."""
    sources = [source for source in tree.sources if folder_of(source.path) in folders]
    homes = {name: source.path for source in sources if source.path.endswith('.c')
             for name in DEFINITION.findall(source.bare)}
    function = re.compile(rf'(?<!enum )(?<!struct )\b{prefix}\w+')
    calls = {source.path: {} for source in sources}  # File: {called file: line of a call}
    for source in sources:
        for match in function.finditer(source.bare if source.path[-1] == 'c' else ''):
            if homes.get(match[0], source.path) != source.path:
                calls[source.path][homes[match[0]]] = line_of(source.bare, match.start())
    for path, called in calls.items():
        for other, line in called.items():
            reached = [other]
            for one in reached:
                reached += [file for file in calls[one] if file not in reached]
            if folder_of(other) not in [folder_of(path), *FOLDER_USES[folder_of(path)]]:
                tree.find('layers', path, line, f'calls {other}, which is in a higher layer')
            elif path in reached:
                tree.find('layers', path, line, f'calls {other}, whose calls lead back here')


def check_layers(tree):
    check_calls(tree, 'replica_', REPLICA_FOLDERS)
    check_calls(tree, 'writer_', ['engine/client'])
    above = []
    for folder, used in FOLDER_USES.items():
        for name in used:
            if folder != 'tests' and folder_of(name + '/') not in above:
                tree.find('layers', 'tests/tidy.py', 1, f'{folder} uses {name}, which is below it')
        above.append(folder)
    for source in tree.sources:
        if folder_of(source.path) is None:
            tree.find('layers', source.path, 1, 'FOLDER_USES of tests/tidy.py lacks this folder')
            continue
        for line, quoted, name in includes_of(source):
            if quoted and not (name == INSTALLED_PART if source.path == INSTALLED_HEADER
                               else may_include(source.path, name)):
                used = ' '.join(FOLDER_USES[folder_of(source.path)])
                tree.find('layers', source.path, line,
                          f'includes "{name}"; its folder may include: {used}')


def check_include_gates(tree):
    for source in tree.sources:
        for line, _, name in includes_of(source):
            for pattern, allowed in INCLUDE_GATES:
                if re.search(pattern, name) and not matches(source.path, allowed):
                    what = f'{name} is only for {" ".join(allowed)}'
                    tree.find('include-gates', source.path, line, what)


def check_pure_includes(tree):
    for source in tree.sources:
        if not source.path.startswith(PURE_FOLDER):
            continue
        for line, quoted, name in includes_of(source):
            if not quoted and name not in PURE_INCLUDES:
                tree.find('pure-includes', source.path, line, f'<{name}> in the pure core')


def check_pure_calls(tree):
    call = re.compile(r'(?<![\w.>])(%s)\s*\(' % PURE_CALLS)
    for source in tree.sources:
        if source.path.startswith(PURE_FOLDER):
            for match in call.finditer(source.bare):
                tree.find('pure-calls', source.path, line_of(source.bare, match.start()),
                          f'{match.group(1)}() in the pure core')


def is_mutable(declaration):
    """Whether a file-scope or static declaration holds something that can change."""
    declarator = re.split(r'[=\[]', declaration, 1)[0]
    if '*' in declarator:
        return not re.search(r'\bconst\b[^*]*$', declarator)  # A pointer must itself be const.
    return not re.search(r'\bconst\b', declarator)


def check_pure_state(tree):
    """No variable that outlives a call: at file scope, or static within a function."""
    for source in tree.sources:
        if not source.path.startswith(PURE_FOLDER):
            continue
        for at, text in file_scope_statements(source.bare):
            words = text.split()
            if not words or words[0] in ('typedef', 'extern', 'static_assert', 'constexpr'):
                continue
            head = text.split('=', 1)[0]
            aggregate = re.match(r'((static|const)\s+)*(struct|union|enum)\s+\w+( : \w+)?\s*$',
                                 head)
            if '(' not in head and not aggregate and is_mutable(text):
                tree.find('pure-state', source.path, line_of(source.bare, at),
                          'a global that can change, in the pure core')
        for match in re.finditer(r'^[ \t]+static\s+([^;()]*)[;=\[]', source.bare, re.M):
            if is_mutable(match.group(1)):
                tree.find('pure-state', source.path, line_of(source.bare, match.start(1)),
                          'a static variable that can change, in the pure core')


def file_scope_statements(bare):
    """(position, text) of what stands at depth 0 before each ';', and before each function body."""
    depth = 0
    begin = 0
    text = ''
    for at, c in enumerate(bare):
        if c == '{':
            depth += 1
        elif c == '}':
            depth -= 1
            if depth == 0 and text.rstrip().endswith(')'):
                text = ''  # A function's body ended.
        elif depth == 0 and c == ';':
            if text.strip():
                yield begin, text.strip()
            text = ''
        elif depth == 0:
            if not text.strip():
                begin = at
            text += c


def check_allocation(tree):
    call = re.compile(r'(?<![\w.>])(%s)\s*\(' % ALLOCATION)
    for source in tree.sources:
        if not source.path.startswith(ALLOCATION_FOLDERS):
            continue
        if matches(source.path, ALLOCATION_ALLOWED):
            continue
        for match in call.finditer(source.bare):
            what = f'{match.group(1)}(): memory is taken from struct mem, at start'
            tree.find('allocation', source.path, line_of(source.bare, match.start()), what)


def last_word(text):
    """The word that a text ends with, '' for none. A search for it would walk all the text."""
    begin = len(text)
    while begin > 0 and (text[begin - 1].isalnum() or text[begin - 1] == '_'):
        begin -= 1
    return text[begin:]


def opener_of(bare, at):
    """The keyword that a '{' belongs to, 'function' for a body, None for a list or a struct."""
    before = bare[:at].rstrip()
    word = last_word(before)
    if word:
        return word if word in BLOCK_WORDS else None
    if not before.endswith(')'):
        return None
    depth = 0
    for i in range(len(before) - 1, -1, -1):
        depth += (before[i] == ')') - (before[i] == '(')
        if depth == 0:
            word = last_word(before[:i].rstrip())
            if not word:
                return None
            return word if word in BLOCK_WORDS else 'function'
    return None


def functions_of(source):
    """(first line, last line, deepest nesting of blocks) of every function."""
    stack = []
    begin = 0
    deepest = 0
    for match in re.finditer(r'[{}]', source.bare):
        if match.group(0) == '{':
            opener = opener_of(source.bare, match.start())
            if not stack:
                begin = line_of(source.bare, match.start())
                deepest = 0
            stack.append(opener)
            deepest = max(deepest, sum(1 for o in stack if o in BLOCK_WORDS))
        elif stack:
            opener = stack.pop()
            if not stack and opener == 'function':
                yield begin, line_of(source.bare, match.start()), deepest


def check_function_length(tree):
    for source in tree.sources:
        for first, last, _ in functions_of(source):
            lines = last - first + 1
            # A list of cmocka tests is data, though it stands in main().
            listing = 'struct CMUnitTest' in '\n'.join(source.lines[first - 1:last])
            if lines > FUNCTION_LINES_MAX and not listing:
                tree.find('function-length', source.path, first,
                          f'a function of {lines} lines, at most {FUNCTION_LINES_MAX}')


def check_nesting(tree):
    for source in tree.sources:
        for first, _, deepest in functions_of(source):
            if deepest > NESTING_MAX:
                tree.find('nesting', source.path, first,
                          f'blocks {deepest} deep, at most {NESTING_MAX}')


def check_file_length(tree):
    for path, text in tree.texts:
        lines = text.count('\n')
        lines_max = TEST_FILE_LINES_MAX if path.startswith('tests/') else FILE_LINES_MAX
        if path.endswith(CODE) and lines > lines_max:
            tree.find('file-length', path, 1, f'{lines} lines, at most {lines_max}')


def check_columns(tree):
    for path, text in tree.texts:
        if not path.endswith(CODE):
            continue
        for number, line in enumerate(text.split('\n'), 1):
            if len(line) > COLUMNS_MAX:
                tree.find('columns', path, number, f'{len(line)} columns, at most {COLUMNS_MAX}')


def check_white_space(tree):
    for path, text in tree.texts:
        if path.endswith('.patch'):
            continue  # A patch's context lines end as they end.
        for number, line in enumerate(text.split('\n'), 1):
            if '\t' in line or line != line.rstrip():
                tree.find('white-space', path, number, 'a tab, or white space at the end')
        if text and not text.endswith('\n'):
            tree.find('white-space', path, text.count('\n') + 1, 'no newline at the end')


def check_macros(tree):
    macro = re.compile(r'^\s*#\s*define\s+(\w+)\(([^)]*)\)(.*)')
    for source in tree.sources:
        if source.path.startswith(('engine/base/', MACROS_OF_TABLES)):
            continue
        for number, line in enumerate(source.lines, 1):
            match = macro.match(line)
            if not match or match.group(2).strip() == 'X' or '#' in match.group(3):
                continue
            if match.group(1) in MACROS_ALLOWED:
                continue
            tree.find('macros', source.path, number,
                      f'{match.group(1)}(): an inline function, not a macro')


def check_c23(tree):
    for source in tree.sources:
        for pattern, what in [] if matches(source.path, C11_SOURCES) else BEFORE_C23:
            for match in re.finditer(pattern, source.code, re.M):
                tree.find('c23', source.path, line_of(source.code, match.start()), what)


def guard_of(path):
    return re.sub(r'\W', '_', path).upper()


def check_conditionals(tree):
    """Header guards named after the path, and no other #if outside engine/base."""
    for source in tree.sources:
        header = source.path.endswith('.h')
        guard = guard_of(source.path)
        if header and f'#ifndef {guard}\n#define {guard}\n' not in source.text:
            tree.find('conditionals', source.path, 1, f'the header guard is not {guard}')
        if source.path.startswith('engine/base/'):
            continue
        for number, line in enumerate(source.code_lines, 1):
            match = re.match(r'\s*#\s*(if|ifdef|ifndef)\b\s*(.*)', line)
            allowed = [guard, CONDITIONALS_ALLOWED.get(source.path)]
            if match and not (header and match.group(2).strip() in allowed):
                tree.find('conditionals', source.path, number,
                          'conditional compilation: choose by file, in meson')


def check_contract(tree):
    for source in tree.sources:
        if not source.text.startswith(f'/* {os.path.basename(source.path)}:'):
            tree.find('contract', source.path, 1, 'opens without "/* its-name: what it is"')


def check_typedefs(tree):
    for source in tree.sources:
        for match in re.finditer(r'\btypedef\s+(struct|union|enum)\b', source.bare):
            tree.find('typedefs', source.path, line_of(source.bare, match.start()),
                      'a typedef hides what it is; say struct')


def check_errors(tree):
    for source in (one for one in tree.sources if not one.path.startswith('tests/')):
        found = [(match.start(), "searches an error's text")
                 for match in TEXT_SEARCH.finditer(source.bare)]
        for function in FAULT_FUNCTION.finditer(source.bare):
            if not FAULT_RESULT.search(function[1]) and function[2] not in OTHER_RESULTS:
                found.append((function.start(), 'takes a fault, so it must return 0 or -errno'))
            found += [(function.start(3) + match.start(), 'return -errno, as fault_errno() does')
                      for match in NO_ERRNO.finditer(function[3])]
        for at, what in found:
            tree.find('errors', source.path, line_of(source.bare, at), what)


def check_words(tree):
    for path, text in tree.texts:
        if path in OWN_FILES:
            continue
        for number, line in enumerate(text.split('\n'), 1):
            match = FORBIDDEN.search(line)
            if match:
                tree.find('words', path, number, f'{match.group(1)}: do it, or leave it out')


def check_retired_words(tree):
    for path, text in tree.texts:
        if not path.endswith(('.c', '.h', '.md', '.lua')) or path in RETIRED_ALLOWED:
            continue
        for number, line in enumerate(text.split('\n'), 1):
            match = RETIRED.search(line)
            if match:
                tree.find('retired-words', path, number,
                          f'{match.group(1)}: use the term of the field, or name who acts')


def check_paths(tree):
    """Every path that a document, a script or a comment names must be there."""
    for path, text in tree.texts:
        if path in OWN_FILES or path.endswith(('.build', '.patch')):
            continue
        if path.endswith(('.c', '.h')):
            text = comments_of(text)
        for number, line in enumerate(text.split('\n'), 1):
            for match in PATH_WORD.finditer(line):
                if not tree.exists(match.group(1)):
                    tree.find('paths', path, number, f'{match.group(1)} is not there')


def anchors_of(text):
    """As GitHub makes them of the headings."""
    headings = re.findall(r'^#+ (.*)$', re.sub(r'(?ms)^```.*?^```', '', text), re.M)
    return {re.sub(r'[^\w\- ]', '', heading.lower()).replace(' ', '-') for heading in headings}


def check_links(tree):
    """Every link of a page leads to a page and a heading, and the index lists every page."""
    pages = {path: text for path, text in tree.texts if path.endswith('.md')}
    unlisted = {path for path in pages if path.startswith('docs/')} - {MANUAL_INDEX}
    for path, text in pages.items():
        for match in re.finditer(r'\]\(([\w./-]*\.md)?(?:#([\w-]+))?\)', text):
            target = os.path.normpath(os.path.join(os.path.dirname(path), match[1])) \
                if match[1] else path
            if target not in pages or (match[2] and match[2] not in anchors_of(pages[target])):
                tree.find('links', path, line_of(text, match.start()),
                          f'{match[0][2:-1]} is not there')
            unlisted -= {target} if path == MANUAL_INDEX else set()
    for path in sorted(unlisted) if MANUAL_INDEX in pages else []:
        tree.find('links', MANUAL_INDEX, 1, f'{path} is not listed')


def check_test_imports(tree):
    """No file imports a test program, and every test finds the harness through PYTHONPATH."""
    scripts = {path: text for path, text in tree.texts if matches(path, ['tests/*.py'])}
    modules = {os.path.basename(path)[:-len('.py')] for path in scripts}
    programs = {name for name in modules if name.startswith('test_')}
    for path, text in scripts.items():
        for match in PYTHON_IMPORT.finditer(text):
            for name in sorted(programs & set(re.findall(r'\w+', match[0]))):
                tree.find('test-imports', path, line_of(text, match.start()),
                          f'imports {name}: move what both need to tests/harness')
        for match in re.finditer(r'^[ \t]*sys\.path\b', text, re.M):
            if path not in SEARCH_PATH_ALLOWED:
                tree.find('test-imports', path, line_of(text, match.start()),
                          'changes sys.path: PYTHONPATH leads to the harness')


CHECKS = [check_top_level, check_layers, check_include_gates,
          check_pure_includes, check_pure_calls, check_pure_state, check_allocation,
          check_function_length, check_nesting, check_file_length, check_columns,
          check_white_space, check_macros, check_c23, check_conditionals, check_contract,
          check_typedefs, check_words, check_retired_words, check_paths, check_links,
          check_test_imports, check_errors]


def run(root):
    tree = Tree(root)
    for check in CHECKS:
        check(tree)
    return tree


def main():
    here = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    parser = argparse.ArgumentParser(description=__doc__.split('\n', maxsplit=1)[0])
    parser.add_argument('--root', default=here)
    arguments = parser.parse_args()
    tree = run(arguments.root)
    for path, text in tree.texts:
        lines = text.count('\n')
        if path.endswith(('.c', '.h', '.py')) and lines > FILE_LINES_LONG:
            print(f'{path}: {lines} lines, longer than most should be')
    for path, line, check, what in sorted(tree.findings):
        print(f'{path}:{line}: {check}: {what}')
    print(f'tidy: {len(CHECKS)} checks, {len(tree.findings)} findings')
    return 1 if tree.findings else 0


if __name__ == '__main__':
    sys.exit(main())
