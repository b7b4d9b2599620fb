check_PROGRAMS += tests/unit/object/test_object
tests_unit_object_test_object_SOURCES = \
	tests/unit/bus/golden.c \
	tests/unit/object/test_heap.c \
	tests/unit/object/test_object.c \
	tests/unit/object/test_record.c
tests_unit_object_test_object_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_object_test_object_LDADD = $(TEST_LDADD)
