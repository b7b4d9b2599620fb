check_PROGRAMS += tests/unit/repair/test_repair
tests_unit_repair_test_repair_SOURCES = \
	tests/unit/repair/groups.h \
	tests/unit/repair/test_compare.c \
	tests/unit/repair/test_formats.c \
	tests/unit/repair/test_hints.c \
	tests/unit/repair/test_pull.c \
	tests/unit/repair/test_swarm.c \
	tests/unit/repair/test_transfer.c \
	tests/unit/replica/world.c \
	tests/unit/replica/world.h
tests_unit_repair_test_repair_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_repair_test_repair_LDADD = $(TEST_LDADD)
