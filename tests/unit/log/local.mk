check_PROGRAMS += tests/unit/log/test_log
tests_unit_log_test_log_SOURCES = \
	tests/support/disk.c \
	tests/unit/bus/golden.c \
	tests/unit/log/test_crash.c \
	tests/unit/log/test_frame.c \
	tests/unit/log/test_log.c
tests_unit_log_test_log_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_log_test_log_LDADD = $(TEST_LDADD)

check_PROGRAMS += tests/unit/log/threads
thread_tests += tests/unit/log/threads
tests_unit_log_threads_SOURCES = tests/support/disk.c tests/unit/log/threads.c
tests_unit_log_threads_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_log_threads_LDADD = $(PLAIN_LDADD)
