# The times of records: clocks, the retention by age, the search by time, and dates as typed.
foreach name, needs : {
  'clocks': [engine],
  'dates': [base],
  'search': [engine, reader_fixture],
}
  test(
    'time_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: needs + unit_test, override_options: unoptimized),
    suite: ['unit', 'computes'], timeout: 120,
  )
endforeach
python_tests += {'time_records': {'file': files('test_records.py'), 'suite': ['default', 'asan'], 'priority': 10}}
