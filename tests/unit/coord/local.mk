check_PROGRAMS += tests/unit/coord/test_coord
tests_unit_coord_test_coord_SOURCES = \
	tests/support/disk.c \
	tests/unit/coord/cluster.c \
	tests/unit/coord/cluster.h \
	tests/unit/coord/test_admission.c \
	tests/unit/coord/test_cold_undo.c \
	tests/unit/coord/test_damage.c \
	tests/unit/coord/test_direct_read.c \
	tests/unit/coord/test_noop_evictions.c \
	tests/unit/coord/test_noop_writes.c \
	tests/unit/coord/test_op.c \
	tests/unit/coord/test_parts.c \
	tests/unit/coord/test_read.c \
	tests/unit/coord/test_write.c \
	tests/unit/replica/world.c \
	tests/unit/replica/world.h
tests_unit_coord_test_coord_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_coord_test_coord_LDADD = $(TEST_LDADD)
