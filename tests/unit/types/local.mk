check_PROGRAMS += tests/unit/types/test_types
tests_unit_types_test_types_SOURCES = \
	tests/support/fault.c \
	tests/unit/bus/golden.c \
	tests/unit/types/test_json.c \
	tests/unit/types/test_formats.c \
	tests/unit/types/test_model.c
tests_unit_types_test_types_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_types_test_types_LDADD = $(TEST_LDADD)
