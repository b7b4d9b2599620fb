check_PROGRAMS += tests/unit/pubsub/test_pubsub
tests_unit_pubsub_test_pubsub_SOURCES = \
	tests/unit/pubsub/test_lanes.c \
	tests/unit/pubsub/test_loss.c \
	tests/unit/pubsub/test_results.c \
	tests/unit/pubsub/test_timer_heap.c \
	tests/unit/pubsub/test_waiters.c
tests_unit_pubsub_test_pubsub_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_pubsub_test_pubsub_LDADD = $(TEST_LDADD)
