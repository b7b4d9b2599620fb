check_PROGRAMS += tests/unit/script/test_script
tests_unit_script_test_script_SOURCES = \
	tests/unit/script/test_advisories.c \
	tests/unit/script/test_catalog.c \
	tests/unit/script/test_commands.c \
	tests/unit/script/test_sandbox.c
tests_unit_script_test_script_CPPFLAGS = $(TEST_CPPFLAGS)
tests_unit_script_test_script_LDADD = $(TEST_LDADD)
