check_PROGRAMS += tests/unit/coord/test_coord
tests_unit_coord_test_coord_SOURCES = \
	tests/unit/coord/test_admission.c \
	tests/unit/coord/test_damage.c \
	tests/unit/coord/test_learning.c \
	tests/unit/coord/test_op.c \
	tests/unit/coord/test_reply_merge.c
tests_unit_coord_test_coord_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_coord_test_coord_LDADD = $(TEST_LDADD)
