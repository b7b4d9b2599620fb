check_PROGRAMS += tests/unit/replication/test_replication
tests_unit_replication_test_replication_SOURCES = \
	tests/unit/replication/test_byte_queue.c \
	tests/unit/replication/test_channel.c \
	tests/unit/replication/test_delivery.c \
	tests/unit/replication/test_delta.c \
	tests/unit/replication/test_message.c \
	tests/unit/replication/test_outage.c
tests_unit_replication_test_replication_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_replication_test_replication_LDADD = $(TEST_LDADD)
