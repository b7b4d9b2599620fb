check_PROGRAMS += tests/unit/persist/test_persist
tests_unit_persist_test_persist_SOURCES = \
	tests/support/disk.c \
	tests/support/fault.c \
	tests/unit/bus/golden.c \
	tests/unit/persist/journal_world.c \
	tests/unit/persist/test_cold_collections.c \
	tests/unit/persist/test_cold_shields.c \
	tests/unit/persist/test_compaction.c \
	tests/unit/persist/test_disk_tier.c \
	tests/unit/persist/test_format.c \
	tests/unit/persist/test_journal.c \
	tests/unit/persist/test_other_node.c \
	tests/unit/persist/test_preload.c \
	tests/unit/persist/test_repair_order.c \
	tests/unit/persist/test_truncation.c
tests_unit_persist_test_persist_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_persist_test_persist_LDADD = $(TEST_LDADD)

check_PROGRAMS += tests/unit/persist/test_set_log
tests_unit_persist_test_set_log_SOURCES = \
	tests/support/disk.c \
	tests/support/set_bed.c \
	tests/unit/bus/golden.c \
	tests/unit/persist/test_set_log.c
tests_unit_persist_test_set_log_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_persist_test_set_log_LDADD = $(TEST_LDADD)

check_PROGRAMS += tests/unit/persist/set_threads
thread_tests += tests/unit/persist/set_threads
tests_unit_persist_set_threads_SOURCES = \
	tests/support/disk.c \
	tests/support/set_bed.c \
	tests/unit/persist/set_threads.c
tests_unit_persist_set_threads_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_persist_set_threads_LDADD = $(PLAIN_LDADD)
