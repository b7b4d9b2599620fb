check_PROGRAMS += tests/unit/index/test_index
tests_unit_index_test_index_SOURCES = \
	tests/support/disk.c \
	tests/support/fault.c \
	tests/unit/index/test_memory.c \
	tests/unit/index/test_quantized.c \
	tests/unit/index/test_scan.c \
	tests/unit/index/test_terms.c
tests_unit_index_test_index_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_index_test_index_LDADD = $(TEST_LDADD)

check_PROGRAMS += tests/unit/index/index_threads
thread_tests += tests/unit/index/index_threads
tests_unit_index_index_threads_SOURCES = tests/unit/index/index_threads.c
tests_unit_index_index_threads_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_index_index_threads_LDADD = $(PLAIN_LDADD)
