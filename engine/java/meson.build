# The Java package: thole.jar, and the library through which it calls libthole. Meson's own support for
# Java would start a JVM whenever it configures, and cannot put files beside the classes.
java_targets = []
java_header = [] # The linters of C need it.
javac = find_program('javac', required: get_option('java'))
if not javac.found()
  subdir_done()
endif
jdk = run_command(
  'sh', '-c', '''home=$(dirname "$(dirname "$(readlink -f "$0")")")
major=$(sed -n 's/^JAVA_VERSION="\([0-9]*\).*/\1/p' "$home/release")
test -f "$home/include/jni.h" && test "$major" -ge 17 && echo "$home"''', javac.full_path(), check: false,
).stdout().strip()
if not get_option('java').require(
  jdk != '' and not meson.is_cross_build() and cc.sizeof('void *') == 8,
  error_message: 'javac must belong to a JDK 17 or later, and the build must be native with 64 bits',
).allowed()
  subdir_done()
endif

java_sources = files('src/module-info.java')
foreach name : [
  'Append', 'AppendFuture', 'Appender', 'Bounds', 'Callbacks', 'Client', 'Failure', 'FencedLock', 'Health', 'Inbox',
  'Loader', 'LogReader', 'LogRecord', 'Native', 'Outcome', 'Owner', 'Range', 'Reason', 'RefusedException', 'Request',
  'Session', 'Settings', 'Task', 'TholeException', 'UnknownOutcomeException', 'Values', 'WatchedFuture', 'Writer',
  'package-info',
]
  java_sources += files('src/thole' / name + '.java')
endforeach

jar_script = find_program('jar.sh')
jar_folder = get_option('datadir') / 'java'
jni_folder = get_option('prefix') / get_option('libdir') / 'jni'
thole_jar = custom_target(
  'thole_jar', output: ['thole.jar', 'thole_Native.h'], depend_files: [java_sources, 'pom.xml.in'],
  command: [jar_script, 'classes', jdk, meson.project_version(), '@OUTPUT@', jni_folder / 'libthole-jni.so'],
  install: true, install_dir: [jar_folder, false], install_tag: 'java',
)
libthole_jni = shared_library(
  'thole-jni', 'native.c', thole_jar[1], include_directories: root, link_with: libthole,
  c_args: ['-isystem', jdk / 'include', '-isystem', jdk / 'include/linux', '-Wno-unused-parameter'],
  link_args: '-Wl,-z,nodelete', # The copies of Loader.java need libthole after the first class loader has gone.
  install: true, install_dir: jni_folder, install_tag: 'java',
  install_rpath: get_option('prefix') == '/usr' ? '' : '$ORIGIN/..',
)
java_targets = [thole_jar, libthole_jni]
java_header = thole_jar

# `ninja java-docs` builds these two, and only then does `meson install` install them.
java_docs = []
foreach kind : ['sources', 'javadoc']
  java_docs += custom_target(
    'thole_' + kind, output: 'thole-@0@.jar'.format(kind), depend_files: java_sources,
    command: [jar_script, kind, jdk, meson.project_version(), '@OUTPUT@'],
    build_by_default: false, install: true, install_dir: jar_folder, install_tag: 'java',
  )
endforeach
alias_target('java-docs', java_docs)
