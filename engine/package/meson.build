# What an installed program has around it: completion for shells, manual pages, and a service for
# systemd. All of it lies below the prefix. A part that is not wanted is left out by its tag:
# `meson install --tags runtime,devel,completion` installs no service, and no dissector
# (net/meson.build: `wireshark`).
datadir = get_option('datadir')
installed_targets = [thole, thole_bench, libthole, libthole_dpdk, libthole_static] # Tests of the installation need them built.
foreach shell, place : {
  'bash': ['thole', datadir / 'bash-completion' / 'completions'],
  'zsh': ['_thole', datadir / 'zsh' / 'site-functions'],
  'fish': ['thole.fish', datadir / 'fish' / 'vendor_completions.d'],
}
  installed_targets += custom_target(
    'completion_' + shell,
    command: [thole, 'completion', shell], capture: true, output: place[0],
    install: true, install_dir: place[1], install_tag: 'completion',
  )
endforeach

# Folders of pages, so that Meson need not know the commands.
installed_targets += custom_target(
  'manual',
  command: [find_program('manual.py'), thole, meson.project_version(), '@INPUT@', '@OUTPUT@'],
  input: '../../docs/reference/configuration.md', output: ['man1', 'man5'],
  install: true, install_dir: get_option('mandir'), install_tag: 'man',
)

program_folders = {
  'bindir': get_option('prefix') / get_option('bindir'),
  'libexecdir': get_option('prefix') / get_option('libexecdir') / 'thole',
}
foreach name, unit : {'node': 'thole@', 'archive': 'thole-archive', 'metrics': 'thole-metrics'}
  configure_file(
    input: name + '.service.in', output: unit + '.service', configuration: program_folders,
    install_dir: get_option('prefix') / 'lib' / 'systemd' / 'system', install_tag: 'systemd',
  )
endforeach
configure_file(
  input: 'with-service-key.in', output: '@BASENAME@', configuration: program_folders,
  install_dir: program_folders['libexecdir'], install_mode: 'rwxr-xr-x', install_tag: 'systemd',
)
# Alert rules for Prometheus, and a dashboard for Grafana.
install_subdir('monitoring', install_dir: datadir / 'thole', install_tag: 'monitoring')
# The users of the nodes and of the archiver, and the folder of the logs.
foreach kind : ['sysusers', 'tmpfiles']
  install_data(
    'thole.' + kind, rename: 'thole.conf',
    install_dir: get_option('prefix') / 'lib' / (kind + '.d'), install_tag: 'systemd',
  )
endforeach
