check_PROGRAMS += tests/unit/query/test_query
tests_unit_query_test_query_SOURCES = \
	tests/support/fault.c \
	tests/unit/query/test_match.c \
	tests/unit/query/test_parse.c
tests_unit_query_test_query_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_query_test_query_LDADD = $(TEST_LDADD)
