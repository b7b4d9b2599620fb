check_PROGRAMS += tests/unit/replica/test_replica
tests_unit_replica_test_replica_SOURCES = tests/unit/replica/test_byte_queue.c \
	tests/unit/replica/test_message.c
tests_unit_replica_test_replica_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_replica_test_replica_LDADD = $(TEST_LDADD)
