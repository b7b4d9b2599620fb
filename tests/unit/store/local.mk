check_PROGRAMS += tests/unit/store/test_store
unsanitized_programs += tests/unit/store/test_store
tests_unit_store_test_store_SOURCES = \
	tests/support/disk.c \
	tests/support/fault.c \
	tests/unit/store/test_collections.c \
	tests/unit/store/test_compression.c \
	tests/unit/store/test_defrag.c \
	tests/unit/store/test_eviction.c \
	tests/unit/store/test_fault.c \
	tests/unit/store/test_field_expiry.c \
	tests/unit/store/test_flush.c \
	tests/unit/store/test_key_use.c \
	tests/unit/store/test_memory.c \
	tests/unit/store/test_merge.c \
	tests/unit/store/test_model.c \
	tests/unit/store/test_overhead.c \
	tests/unit/store/test_policy.c \
	tests/unit/store/test_ranges.c \
	tests/unit/store/test_ring.c \
	tests/unit/store/test_siblings.c \
	tests/unit/store/test_store.c \
	tests/unit/store/test_stubs.c \
	tests/unit/store/test_table.c \
	tests/unit/store/test_vector.c \
	tests/unit/store/test_watch.c
tests_unit_store_test_store_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_store_test_store_LDADD = $(TEST_LDADD)

check_PROGRAMS += tests/unit/store/threads
thread_tests += tests/unit/store/threads
tests_unit_store_threads_SOURCES = tests/unit/store/threads.c
tests_unit_store_threads_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_store_threads_LDADD = $(PLAIN_LDADD)

check_PROGRAMS += tests/unit/store/defrag_threads
thread_tests += tests/unit/store/defrag_threads
tests_unit_store_defrag_threads_SOURCES = tests/unit/store/defrag_threads.c
tests_unit_store_defrag_threads_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_store_defrag_threads_LDADD = $(PLAIN_LDADD)

check_PROGRAMS += tests/unit/store/compression_threads
thread_tests += tests/unit/store/compression_threads
tests_unit_store_compression_threads_SOURCES = \
	tests/unit/store/compression_threads.c
tests_unit_store_compression_threads_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_store_compression_threads_LDADD = $(PLAIN_LDADD)

check_PROGRAMS += tests/unit/store/retraining
thread_tests += tests/unit/store/retraining
tests_unit_store_retraining_SOURCES = \
	tests/support/disk.c \
	tests/unit/store/retraining.c
tests_unit_store_retraining_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_store_retraining_LDADD = $(PLAIN_LDADD)
