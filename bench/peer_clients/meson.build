bench_sources += files('connection.c', 'etcd.c', 'grpc.c', 'peer_group.c', 'protobuf.c', 'redis.c')
bench_dependencies += [dependency('hiredis').as_system(), dependency('libnghttp2')]
