# The layer of engine/seal/.
test(
  'seal', executable('test_seal', 'test_seal.c', dependencies: [engine, unit_test], override_options: unoptimized),
  suite: ['unit', 'computes'], timeout: 120,
)
