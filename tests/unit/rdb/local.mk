check_PROGRAMS += tests/unit/rdb/test_rdb
tests_unit_rdb_test_rdb_SOURCES = \
	tests/support/fault.c \
	tests/unit/rdb/test_rdb.c
tests_unit_rdb_test_rdb_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_rdb_test_rdb_LDADD = $(TEST_LDADD)
