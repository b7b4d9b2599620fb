check_PROGRAMS += tests/unit/admin/test_recorder
tests_unit_admin_test_recorder_SOURCES = tests/unit/admin/test_recorder.c
tests_unit_admin_test_recorder_CPPFLAGS = $(TEST_CPPFLAGS) $(HTTP_CFLAGS)
tests_unit_admin_test_recorder_LDADD = $(TEST_LDADD) $(HTTP_LIBS)
